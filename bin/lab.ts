import { processIo } from "../src/cli/framework/io.ts";
import { runLab } from "../src/cli/lab/index.ts";
import { errorMessage } from "../src/runtime/index.ts";

runLab(process.argv.slice(2), processIo(process, "lab")).then(
  (status) => {
    process.exitCode ||= status;
  },
  (error: unknown) => {
    console.error(`lab: ${errorMessage(error)}`);
    process.exitCode = 1;
  },
);
