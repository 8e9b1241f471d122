/**
 * Unnamed namespaces. Each lives as long as its holder process, which dies with the lab. The kernel then
 * removes its processes, links and mounts. Nothing is added to /run/netns, so nothing can leak there.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { LabError } from "../errors.ts";
import { NAME_SERVER_ADDRESS } from "../scenario/addressing.ts";

export interface NamespaceOptions {
  readonly name: string;
  /** Each is `path=value`, with the path relative to /proc/sys. */
  readonly sysctls: readonly string[];
  /** Path of a file that contains `NAMESPACE_INIT`. */
  readonly init: string;
  /** The folder that acts as a host's disk. It contains `etc-hosts` and the `DISK_FOLDERS`. */
  readonly disk?: string | undefined;
}

/** Folders that survive a reboot, from their path on the host to their name in the disk folder. */
export const DISK_FOLDERS: Readonly<Record<string, string>> = {
  "/var/lib/kilo": "var-lib-kilo",
  "/etc/cni/net.d": "etc-cni-net.d",
  "/etc/kubernetes": "etc-kubernetes",
};

/**
 * The script of a namespace's PID 1. It runs from a file, so that `ps` shows the host name instead of the
 * script. Bash reaps orphans, even while it blocks in `read`.
 *
 * The script reads its PID before it remounts /proc, and so gets the PID in the lab's namespace. Overlays on
 * /etc and /var/lib let it create mount points without changing the machine.
 */
export const NAMESPACE_INIT = `
read -r pid _ </proc/self/stat
set -e
name=$1 disk=$2; shift 2
mount -t proc proc /proc
mount -t sysfs sysfs /sys
hostname "$name"
for setting in "$@"; do echo "\${setting#*=}" >"/proc/sys/\${setting%%=*}"; done
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/lock /run/wireguard
if [ -n "$disk" ]; then
  mkdir /run/.etc /run/.etc-work /run/.var /run/.var-work
  mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/.etc,workdir=/run/.etc-work /etc
  mount -t overlay overlay -o lowerdir=/var/lib,upperdir=/run/.var,workdir=/run/.var-work /var/lib
  mkdir -p /var/lib/cni /var/lib/kilo /etc/cni/net.d /etc/kubernetes
  mount -t tmpfs -o mode=755 tmpfs /var/lib/cni
  ${Object.entries(DISK_FOLDERS)
    .map(([path, folder]) => `mount --bind "$disk/${folder}" ${path}`)
    .join("\n  ")}
  rm -f /etc/resolv.conf
  echo "nameserver ${NAME_SERVER_ADDRESS}" >/etc/resolv.conf
  : >>/etc/hosts
  mount --bind "$disk/etc-hosts" /etc/hosts
fi
echo "ready $pid"
while read -r _; do :; done
`;

/** How long `nsenter` wrappers get to exit after their namespace is killed. They need under 10 ms. */
const WRAPPER_EXIT_TIMEOUT_MS = 300;

/** A set of network, mount, PID, UTS and IPC namespaces, and the process that holds them. */
export class Namespace {
  readonly name: string;
  /** The namespace's init process, as a PID in the lab's namespace. */
  readonly pid: number;
  /**
   * The `nsenter` processes outside the namespace that wait for a program inside it. When its program is
   * stopped with SIGSTOP, `nsenter` stops too. It then never reaps the program, which blocks the teardown.
   */
  readonly wrappers = new Set<ChildProcess>();
  /** Resolves when the holder exits, for any reason. */
  readonly ended: Promise<void>;
  readonly #holder: ChildProcess;

  private constructor(name: string, pid: number, holder: ChildProcess) {
    this.name = name;
    this.pid = pid;
    this.#holder = holder;
    this.ended = hasExited(holder) ? Promise.resolve() : once(holder, "exit").then(() => undefined);
  }

  /** Resolves when the namespace is set up. @throws LabError `namespace` with the holder's error output */
  static async create(options: NamespaceOptions): Promise<Namespace> {
    const unshare = ["unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child"];
    const init = ["bash", options.init, options.name, options.disk ?? "", ...options.sysctls];
    const holder = spawn("setpriv", ["--pdeathsig", "KILL", ...unshare, ...init], {
      stdio: ["pipe", "pipe", "pipe"],
      detached: true,
    });
    let stderr = "";
    holder.on("error", (error) => {
      stderr += error.message;
    });
    holder.stderr.on("data", (data: Buffer) => {
      stderr += data.toString();
    });
    for await (const line of createInterface({ input: holder.stdout })) {
      const ready = /^ready (\d+)$/.exec(line);
      if (ready?.[1] !== undefined) return new Namespace(options.name, Number(ready[1]), holder);
    }
    throw new LabError(
      "namespace",
      `cannot create namespace ${options.name}: ${stderr.trim() || "the holder process exited"}`,
    );
  }

  get alive(): boolean {
    return !hasExited(this.#holder);
  }

  /** Kills all processes in the namespace and waits until they are gone. Idempotent. */
  async destroy(): Promise<void> {
    if (this.alive) process.kill(this.pid, "SIGKILL");
    this.#signalWrappers("SIGCONT");
    // A wrapper that stops itself just now misses the SIGCONT.
    const timer = setTimeout(() => this.#signalWrappers("SIGKILL"), WRAPPER_EXIT_TIMEOUT_MS);
    await this.ended;
    clearTimeout(timer);
  }

  #signalWrappers(signal: NodeJS.Signals): void {
    for (const wrapper of this.wrappers) wrapper.kill(signal);
  }
}

function hasExited(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}
