/**
 * The command lines of kg, kgctl and lab, with one file per command. An unknown or unsupported argument is
 * never ignored: it ends the program with one line and exit code 2. No command prints a secret.
 */
export { KG_COMMANDS } from "./kg/index.ts";
export { loadKgctlCommands } from "./kgctl/actions.ts";
export { runKgctl } from "./kgctl/index.ts";
