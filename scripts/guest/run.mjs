// Runs a command on Debian's kernel in a QEMU guest, for tests that need WireGuard or IPIP in the kernel.
// The guest sees the host's root filesystem through a temporary overlay; only writes to .build persist.
// usage: node scripts/guest/run.mjs [--minutes=N] [--silence=N] COMMAND...
//
// Exits with the command's code. If the guest crashes, hangs or times out, prints the end of its console and
// exits with 1. QEMU itself occasionally freezes, so a guest that prints nothing for --silence minutes is
// restarted once. A test that really hangs will hang again.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";

const root = dirname(dirname(import.meta.dirname));
const build = join(root, ".build");
const folder = join(build, "guest");
const consoleLog = join(folder, "console.log");

/** Booting takes 15 to 20 s, and several times as long on a busy machine. */
const BOOT_LIMIT_SECONDS = 180;

/** The time limit of a guest. scripts/test.mjs passes its suite's limit instead. */
const DEFAULT_MINUTES = 19;

/** Enough for a kernel panic with its stack trace. */
const CONSOLE_TAIL_LINES = 80;

/**
 * QEMU is CPU-bound and must not delay timing-sensitive tests. With autogroup scheduling, nice alone has no
 * effect.
 */
const WITH_LOW_PRIORITY = 'echo 5 >/proc/self/autogroup; exec nice -n 5 "$0" "$@"';

/** The modules that init.sh loads before it mounts the root filesystem. */
const BOOT_MODULES = ["virtio_pci", "9pnet_virtio", "9p", "overlay"];

/** In minutes. A healthy mesh test can be silent for seven on a 2.0 GHz processor. */
const DEFAULT_SILENCE = 15;

const { minutes, silence, command } = readArguments(process.argv.slice(2));
const started = performance.now();
const image = execFileSync("sh", [join(import.meta.dirname, "image.sh")], {
  encoding: "utf8",
  stdio: ["ignore", "pipe", "inherit"],
}).trim();
await lockFolder();
prepareFolder();
makeInitramfs();
process.exitCode = await boot();

function readArguments(args) {
  const limits = { minutes: DEFAULT_MINUTES, silence: DEFAULT_SILENCE };
  const command = [...args];
  for (;;) {
    const [, name, value] = /^--(minutes|silence)=([\d.]+)$/.exec(command[0] ?? "") ?? [];
    if (name === undefined) break;
    limits[name] = Number(value);
    command.shift();
  }
  if (command.length === 0)
    fail("no command given (usage: node scripts/guest/run.mjs [--minutes=N] [--silence=N] COMMAND...)");
  return { ...limits, command };
}

/** Only one guest can use the folder at a time. The kernel frees an abstract socket when its process ends. */
async function lockFolder() {
  const { dev, ino } = statSync(root);
  const lock = createServer().listen(`\0kilomesh-guest.${dev}.${ino}`).unref();
  await once(lock, "listening").catch(() => fail("another guest of this checkout runs; wait until it exits"));
}

/** Writes the files that the guest reads after switching root. */
function prepareFolder() {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  copyFileSync(join(image, "bin/busybox"), join(folder, "busybox"));
  copyFileSync(join(import.meta.dirname, "main.sh"), join(folder, "main.sh"));
  symlinkSync(image, join(folder, "image"));
  const environment = Object.entries(process.env)
    .filter(([name]) => /^(PATH|HOME|LANG|NODE_OPTIONS|KILOMESH_\w+)$/.test(name))
    .map(([name, value]) => `export ${name}=${shellQuote(value)}\n`)
    .join("");
  const line = command.map(shellQuote).join(" ");
  writeFileSync(join(folder, "command.sh"), `${environment}cd ${shellQuote(root)} && ${line}\n`);
}

function makeInitramfs() {
  const tree = join(folder, "initramfs");
  for (const name of ["bin", "dev", "proc", "sys"]) mkdirSync(join(tree, name), { recursive: true });
  copyFileSync(join(import.meta.dirname, "init.sh"), join(tree, "init"));
  copyFileSync(join(image, "bin/busybox"), join(tree, "bin/busybox"));
  for (const module of bootModuleFiles())
    cpSync(join(image, module), join(tree, module), { recursive: true });
  const pack = `find . | "$0" cpio -o -H newc >../initramfs.cpio`;
  const packed = spawnSync("sh", ["-c", pack, join(image, "bin/busybox")], { cwd: tree, encoding: "utf8" });
  if (packed.status !== 0) fail(`cpio exited with code ${packed.status}: ${packed.stderr}`);
  rmSync(tree, { recursive: true });
}

/** Paths of the boot modules, their dependencies and modules.dep, relative to the image. */
function bootModuleFiles() {
  const modules = join("lib/modules", readdirSync(join(image, "lib/modules"))[0] ?? "");
  const dependencies = readFileSync(join(image, modules, "modules.dep"), "utf8");
  const files = BOOT_MODULES.flatMap((name) => {
    const line = dependencies
      .split("\n")
      .find((entry) => /([^/]+)\.ko/.exec(entry.split(":")[0])?.[1] === name);
    return line?.split(/:? +|:$/).filter((file) => file !== "") ?? [];
  });
  return [...new Set(files), "modules.dep"].map((file) => join(modules, file));
}

/** Resolves to the command's exit code. `mayRestart` allows one more attempt if the guest goes silent. */
function boot(mayRestart = true) {
  const args = [
    "--pdeathsig",
    "KILL",
    "setsid",
    "sh",
    "-c",
    WITH_LOW_PRIORITY,
    "qemu-system-x86_64",
    ...qemuArguments(),
  ];
  // stdin must not be a terminal, because QEMU would change its mode.
  const guest = spawn("setpriv", args, { stdio: ["ignore", "pipe", "inherit"] });
  const bootedAt = performance.now();
  // Unset until the guest has booted and printed its first line.
  let lastOutputAt;
  guest.stdout.setEncoding("utf8");
  guest.stdout.on("data", (text) => {
    lastOutputAt = performance.now();
    process.stdout.write(text.replaceAll("\r", ""));
  });
  let failure;
  let isSilent = false;
  const watchdog = setInterval(() => {
    if (secondsSince(bootedAt) > BOOT_LIMIT_SECONDS && !consoleText().includes("guest: up"))
      failure = `was not up after ${BOOT_LIMIT_SECONDS} s`;
    isSilent =
      failure === undefined && lastOutputAt !== undefined && secondsSince(lastOutputAt) > silence * 60;
    if (isSilent) failure = `printed nothing for ${silence} minutes`;
    if (secondsSince(started) > minutes * 60) failure = `was not done after ${minutes} minutes`;
    if (failure === undefined) return;
    clearInterval(watchdog);
    guest.kill("SIGKILL");
  }, 500);
  return new Promise((resolve) => {
    guest.once("error", (error) => fail(`cannot start qemu-system-x86_64: ${error.message}`));
    guest.once("close", (code) => {
      clearInterval(watchdog);
      const status = existsSync(join(folder, "status")) ? readFileSync(join(folder, "status"), "utf8") : "";
      const isDone = failure === undefined && /^\d+\n$/.test(status);
      if (!isDone) reportFailure(failure ?? `ended before its command did (qemu: exit code ${code})`);
      if (!isSilent || !mayRestart) return resolve(isDone ? Number(status) : 1);
      console.error("restarting the guest once");
      resolve(boot(false));
    });
  });
}

function secondsSince(moment) {
  return (performance.now() - moment) / 1000;
}

function qemuArguments() {
  const share = (name, path, more) => [
    "-fsdev",
    `local,id=${name},path=${path},security_model=none,multidevs=remap${more}`,
    "-device",
    `virtio-9p-pci,fsdev=${name},mount_tag=${name}`,
  ];
  return [
    ...["-machine", "q35", "-accel", "tcg,thread=multi", "-smp", "2", "-m", "2048"],
    ...["-nodefaults", "-no-user-config", "-display", "none", "-no-reboot"],
    ...["-serial", `file:${consoleLog}`, "-serial", "stdio"],
    ...["-kernel", join(image, "vmlinuz"), "-initrd", join(folder, "initramfs.cpio")],
    // A panic reboots at once, which -no-reboot turns into an exit. CPU mitigations are slow under emulation
    // and pointless for a test guest. Without tsc=reliable the kernel distrusts the emulated TSC and reads an
    // emulated clock device instead, which blocks both cores.
    ...[
      "-append",
      `console=ttyS0 quiet mitigations=off tsc=reliable panic=-1 oops=panic guest_build=${build}`,
    ],
    ...share("root", "/", ",readonly=on"),
    ...share("build", build, ""),
  ];
}

function reportFailure(reason) {
  const lines = consoleText().replaceAll("\r", "").trimEnd().split("\n").slice(-CONSOLE_TAIL_LINES);
  console.error(`the guest ${reason}; its console's last lines:\n${lines.join("\n")}`);
}

function consoleText() {
  return existsSync(consoleLog) ? readFileSync(consoleLog, "utf8") : "";
}

function shellQuote(text) {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

function fail(reason) {
  console.error(`cannot run a guest: ${reason}`);
  process.exit(1);
}
