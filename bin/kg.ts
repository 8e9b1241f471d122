/** `kg`: loads the bundle of the role that the arguments select. */
import { createRequire } from "node:module";
import { selectRole } from "../src/cli/kg/roles.ts";

createRequire(__filename)(`./kg-${selectRole(process.argv.slice(2))}.cjs`);
