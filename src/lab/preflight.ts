/** Checks the machine before anything is built, so that errors name the missing prerequisite. */
import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { join } from "node:path";
import { LabError } from "./errors.ts";
import { PLUGIN_FOLDERS } from "./hosts/cni.ts";
import { BASE_ENVIRONMENT } from "./hosts/command.ts";

/** Programs that every lab needs, with their Debian packages. */
const REQUIRED_PROGRAMS: Readonly<Record<string, string>> = {
  bash: "bash",
  ip: "iproute2",
  nft: "nftables",
  nsenter: "util-linux",
  ping: "iputils-ping",
  setpriv: "util-linux",
  unshare: "util-linux",
  wg: "wireguard-tools",
};

/** Programs that only some features need. They are checked on use. */
const OPTIONAL_PROGRAMS: Readonly<Record<string, string>> = {
  conntrack: "conntrack",
  fping: "fping",
  iptables: "iptables",
  tcpdump: "tcpdump",
  "wireguard-go": "wireguard-go",
};

const CNI_PLUGINS = ["bridge", "host-local", "portmap"];

export type WireguardKind = "userspace" | "kernel";

function missingPackages(wireguard: WireguardKind): string[] {
  const needed = {
    ...REQUIRED_PROGRAMS,
    ...(wireguard === "userspace" && { "wireguard-go": "wireguard-go" }),
  };
  const programs = Object.entries(needed).filter(([program]) => !isOnPath(program));
  const plugins = CNI_PLUGINS.every((plugin) => hasExecutable(PLUGIN_FOLDERS, plugin))
    ? []
    : ["containernetworking-plugins"];
  return [...new Set([...programs.map(([, name]) => name), ...plugins])].sort();
}

/** @throws LabError `missing` with instructions for fixing the machine */
export function checkMachine(wireguard: WireguardKind): void {
  if (process.platform !== "linux") throw new LabError("missing", "cannot build a lab: it needs Linux");
  if (process.getuid?.() !== 0) {
    throw new LabError("missing", "cannot build a lab: network namespaces need root (run it with sudo)");
  }
  const missing = missingPackages(wireguard);
  if (missing.length > 0) {
    throw new LabError(
      "missing",
      `cannot build a lab: programs are missing (apt-get install ${missing.join(" ")})`,
    );
  }
  if (wireguard === "kernel") checkKernelWireguard();
}

/**
 * @param purpose completes "cannot ...", as in `capture packets`
 * @throws LabError `missing` with the name of the package to install
 */
export function requireProgram(program: keyof typeof OPTIONAL_PROGRAMS, purpose: string): void {
  if (isOnPath(program)) return;
  throw new LabError(
    "missing",
    `cannot ${purpose}: ${program} is missing (apt-get install ${OPTIONAL_PROGRAMS[program]})`,
  );
}

/** Prefers the kernel's WireGuard if this machine has it. */
export function detectWireguard(): WireguardKind {
  return kernelWireguardError() === undefined ? "kernel" : "userspace";
}

function checkKernelWireguard(): void {
  const reason = kernelWireguardError();
  if (reason === undefined) return;
  throw new LabError(
    "missing",
    `cannot use kernel WireGuard: creating a link failed (${reason}); load the module (modprobe wireguard), or use wireguard-go (--wireguard=userspace)`,
  );
}

/** Creates a WireGuard link in a temporary namespace, which also loads the module. Returns the error. */
function kernelWireguardError(): string | undefined {
  const probe = ["--net", "ip", "link", "add", "wg0", "type", "wireguard"];
  const { status, stderr, error } = spawnSync("unshare", probe, { env: BASE_ENVIRONMENT, encoding: "utf8" });
  if (error !== undefined) return error.message;
  return status === 0 ? undefined : stderr.trim().replaceAll(/\s+/g, " ");
}

function isOnPath(program: string): boolean {
  return hasExecutable((BASE_ENVIRONMENT.PATH ?? "").split(":"), program);
}

function hasExecutable(folders: readonly string[], program: string): boolean {
  return folders.some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
