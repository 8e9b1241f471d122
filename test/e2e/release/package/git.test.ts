import { describeInstallation } from "./installation.ts";

describeInstallation("git");
describeInstallation("git-without-compiler");
