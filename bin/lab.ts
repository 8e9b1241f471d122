import { processIo } from "../src/cli/framework/io.ts";
import { linesOf } from "../src/cli/framework/lines.ts";
import { runLab } from "../src/cli/lab/index.ts";
import { errorText } from "../src/runtime/index.ts";

const io = processIo(process, "lab");

runLab(process.argv.slice(2), io).then(
  (status) => {
    process.exitCode ||= status;
  },
  (error: unknown) => {
    io.printError(linesOf(`lab: ${errorText(error)}`));
    process.exitCode = 1;
  },
);
