import { describeInstallation } from "./installation.ts";

describeInstallation("tarball");
