/** Runs the user's Helm on one release of the charts that come with kgctl. */
import { execFile } from "node:child_process";
import { existsSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { ignoreNotFound, type KubeClient, SECRETS } from "../kube/index.ts";
import { InputError, multilineError } from "../runtime/index.ts";

/** The first version with `--take-ownership`. */
const MIN_VERSION = "3.17";

/** The JSON of a release contains its chart and manifest. */
const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;

/** kgctl's flags that select the cluster and the user, and the release. */
export interface HelmTarget {
  readonly kubeconfig?: string | undefined;
  readonly master?: string | undefined;
  readonly as?: string | undefined;
  readonly asGroups?: readonly string[] | undefined;
  readonly namespace: string;
  readonly release: string;
  readonly chart: "kilomesh" | "clustermesh";
}

export interface Release {
  /** Such as `deployed`, `failed` or `pending-install`. */
  readonly status: string;
  readonly revision: number;
  /** Those that differ from the chart's. */
  readonly values: object;
}

/** Applied after the base values, in Helm's order. */
export interface Overrides {
  readonly files: readonly string[];
  /** As for Helm's `--set`. */
  readonly settings: readonly string[];
  /** Strings, keyed by path. */
  readonly strings: Readonly<Record<string, string>>;
}

export interface DeployOptions {
  /** Whether to adopt existing objects, such as Kilo's CRD. */
  readonly adopts?: boolean | undefined;
  /** Whether Helm waits for the pods. */
  readonly waits?: boolean | undefined;
  /** A label for the release's Secrets, as `KEY=VALUE`. */
  readonly label?: string | undefined;
}

/** Every method throws InputError with Helm's message if Helm fails. */
export class Helm {
  readonly #client: KubeClient;
  readonly #target: HelmTarget;
  readonly #major: number;
  /** What `status` last returned, which is what the user has agreed to replace. */
  #seen: Release | undefined;

  private constructor(client: KubeClient, target: HelmTarget, major: number) {
    this.#client = client;
    this.#target = target;
    this.#major = major;
  }

  /** @throws InputError if Helm is missing or too old */
  static async find(client: KubeClient, target: HelmTarget): Promise<Helm> {
    const version = (await run(["version", "--template={{.Version}}"])).replace(/^v/, "");
    if (version.localeCompare(MIN_VERSION, "en", { numeric: true }) < 0)
      throw new InputError(`cannot use Helm ${version}: install version ${MIN_VERSION} or newer`);
    return new Helm(client, target, Number.parseInt(version, 10));
  }

  /** The last revision, if there is one. @throws InputError if the release is of another chart */
  async status(): Promise<Release | undefined> {
    this.#seen = await this.#lastRevision();
    if (this.#seen === undefined) return undefined;
    const { release, namespace, chart } = this.#target;
    const found = JSON.parse(await this.#run(["get metadata", "--output=json"])).chart;
    if (found === chart) return this.#seen;
    throw new InputError(
      `cannot use the Helm release ${namespace}/${release}: its chart is ${found}, not ${chart}`,
    );
  }

  async #lastRevision(): Promise<Release | undefined> {
    const text = await this.#run(["status", "--output=json"]).catch((error: Error) => {
      if (!error.message.includes("release: not found")) throw error;
    });
    if (text === undefined) return undefined;
    const { info, version, config } = JSON.parse(text);
    return info.status === "uninstalled"
      ? undefined
      : { status: info.status, revision: version, values: config ?? {} };
  }

  /** Merges the values, and checks them and the Kubernetes version. It changes nothing. */
  async check(
    base: object,
    { files, settings, strings }: Overrides,
    options: DeployOptions,
  ): Promise<object> {
    const flags = [
      ...["-", ...files].map((file) => `--values=${file}`),
      ...settings.map((setting) => `--set=${setting}`),
      ...Object.entries(strings).map(([path, text]) => `--set-string=${path}=${text}`),
      ...(options.adopts ? ["--take-ownership"] : []),
    ];
    // Unlike `upgrade`, this also works while an interrupted revision is pending.
    const output = await this.#run(
      ["install", chartFolder(this.#target.chart), "--dry-run=server", "--output=json", ...flags],
      base,
    );
    return JSON.parse(output).config ?? {};
  }

  /** Installs or upgrades the release, with exactly these values. Call `status` first. */
  async deploy(values: object, { adopts, waits, label }: DeployOptions): Promise<void> {
    const { release, namespace, chart } = this.#target;
    const last = await this.#lastRevision();
    if (last?.revision !== this.#seen?.revision || last?.status !== this.#seen?.status)
      throw new InputError(
        `cannot go on: the Helm release ${namespace}/${release} has changed meanwhile; run the command again`,
      );
    // Helm refuses to continue after it was killed. Its objects stay, and the next revision takes them over.
    if (last?.status.startsWith("pending-"))
      await this.#client
        .delete(SECRETS, `sh.helm.release.v1.${release}.v${last.revision}`, { namespace })
        .catch(ignoreNotFound);
    const flags = [
      ...["--install", "--create-namespace", "--reset-values", "--values=-"],
      ...(adopts ? ["--take-ownership"] : []),
      ...(adopts && this.#major >= 4 ? ["--server-side=true", "--force-conflicts"] : []),
      ...(waits ? ["--wait"] : []),
      ...(label ? [`--labels=${label}`] : []),
    ];
    await this.#run(["upgrade", chartFolder(chart), ...flags], values);
  }

  async uninstall({ runsHooks }: { readonly runsHooks: boolean }): Promise<void> {
    await this.#run(["uninstall", "--wait", "--ignore-not-found", ...(runsHooks ? [] : ["--no-hooks"])]);
  }

  #run([command = "", ...args]: readonly string[], input?: object): Promise<string> {
    const { release, namespace, kubeconfig, master, as, asGroups = [] } = this.#target;
    // The current context may have changed while the user was reading the plan.
    const { context } = this.#client.config;
    const flags = [
      ...Object.entries({
        namespace,
        kubeconfig,
        "kube-context": context,
        "kube-apiserver": master,
        "kube-as-user": as,
      }),
      ...asGroups.map((group) => ["kube-as-group", group]),
    ].flatMap(([name, value]) => (value ? `--${name}=${value}` : []));
    return run([...command.split(" "), release, ...args, ...flags], input && JSON.stringify(input));
  }
}

/** The charts are beside `dist`, in a checkout and in the npm package. */
function chartFolder(name: string): string {
  const folder = join(dirname(realpathSync(process.argv[1] ?? ".")), "..", "charts", name);
  if (existsSync(folder)) return folder;
  throw new InputError(`cannot find the chart ${folder}: use kgctl from the npm package or from a checkout`);
}

function run(args: readonly string[], input = ""): Promise<string> {
  // These would select another cluster or user than kgctl has.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith("HELM_KUBE")),
  );
  return new Promise((resolve, reject) => {
    const child = execFile("helm", args, { env, maxBuffer: MAX_OUTPUT_BYTES }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      if (error.code === "ENOENT")
        return reject(
          new InputError(
            `cannot find helm in the PATH: install Helm ${MIN_VERSION} or newer (https://helm.sh/docs/intro/install/)`,
          ),
        );
      const lines = (stderr.trim() || error.message).split("\n");
      reject(
        multilineError(
          ["Helm has failed:", ...lines],
          (message) => new InputError(message, { cause: error }),
        ),
      );
    });
    // Helm does not read its input if it fails early.
    child.stdin?.on("error", () => {}).end(input);
  });
}
