/** `kgctl peer add`: generates a key, creates a Peer and delivers its configuration. */
import { readMesh, readNetworks, usedAs } from "../../../inspection/index.ts";
import { familyBits, type InterfaceAddress, interfaceAddress } from "../../../ip/index.ts";
import type { KubeClient } from "../../../kube/index.ts";
import { generateKey, publicKeyOf } from "../../../linux/index.ts";
import type { PeerPlan } from "../../../mesh/index.ts";
import { InputError, unlessAborted } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import {
  accessFor,
  accessWarnings,
  type ClientOptions,
  chooseAddresses,
  clientConfig,
  listedRoutes,
  nodeWarnings,
  type PeerRequest,
  planNewPeer,
  poolsFor,
  readClusterDns,
  registerPeer,
  rollBack,
} from "../../../vpn/peers/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import type { Io } from "../../framework/io.ts";
import { linesOf } from "../../framework/lines.ts";
import { MIN_MTU } from "../../kg/flags.ts";
import { problemText } from "../../output/plan-problems.ts";
import { withProgress } from "../../output/terminal.ts";
import { withInstallation } from "../clients.ts";
import { withInterrupt } from "../interrupt.ts";
import { meshSelection } from "../mesh-flags.ts";
import { ADD_FLAGS, type AddValues, completeAddValues } from "./add-flags.ts";
import { qrCode, withNewFile } from "./output.ts";

/** WireGuard's packets then fit the usual 1500 bytes, even if the nodes have jumbo frames. */
const MAX_AUTO_MTU = 1420;

export const add = defineAction({
  usage: "NAME [FLAGS]",
  description:
    "Generates a key on this machine, creates a Peer with a free address, and prints a file for wg-quick or the WireGuard app. The private key is stored nowhere else. If the output cannot be written, the Peer is deleted again.",
  flags: ADD_FLAGS,
  operands: [{ name: "NAME" }],
  run(flags, io, _given, [name = ""]) {
    const values = completeAddValues(name, flags);
    const { file } = values;
    return withInstallation(values, (client) =>
      withInterrupt(`add Peer ${name}`, (signal) => {
        const job = { name, values, client, io, signal };
        return file === undefined
          ? addPeer(job)
          : withNewFile(file, "--file", (write) => addPeer(job, write));
      }),
    );
  },
});

interface Job {
  readonly name: string;
  readonly values: AddValues;
  readonly client: KubeClient;
  readonly io: Io;
  readonly signal: AbortSignal;
}

async function addPeer(job: Job, writeFile?: (text: string) => Promise<void>): Promise<number> {
  const { values, client, io, signal } = job;
  const { input, peers, request, options, warnings } = await withProgress(io, "Reading the cluster", () =>
    unlessAborted(prepare(job), signal),
  );
  const render = async (addresses: readonly InterfaceAddress[]) => {
    const plan = planNewPeer(input, request, addresses);
    const config = clientConfig(plan, options);
    const stdout = values.qr
      ? await qrCode(clientConfig(plan, { ...options, compact: true }).text, screenOf(io))
      : writeFile === undefined && linesOf(config.text);
    return { plan, config, stdout };
  };

  // A trial with the likely address finds every error that it can before anything is created.
  await render(chooseAddresses(request, peers));
  const { object, addresses } = await registerPeer(client, request, { signal });
  try {
    const { plan, config, stdout } = await render(addresses);
    await writeFile?.(config.text);
    if (stdout !== false) await io.printConfirmed(stdout);
    io.printError([
      ...warnings.map((text) => `warning: ${text}`),
      ...summary(job, plan, config.gateway, request),
    ]);
    return EXIT.ok;
  } catch (error) {
    return rollBack(client, object, error);
  }
}

async function prepare({ name, values, client }: Job) {
  const { input, peers, daemonSet } = await readMesh(client, meshSelection(values));
  const networks = await readNetworks(client, input);
  const services = values.serviceCIDRs.length > 0 ? values.serviceCIDRs : networks.services;
  if (values.services && !values.allTraffic && services.length === 0)
    throw new InputError("cannot find the cluster's Service range; pass it with --service-cidr");
  const dns = values.dns
    ? await readClusterDns(client, { server: values.dnsServer, domain: values.clusterDomain })
    : undefined;

  const generated = generateKey();
  const { addresses = [], pools } = values;
  const mtu = values.mtu ?? Math.min(input.own.mtu, MAX_AUTO_MTU);
  const request: PeerRequest = {
    name,
    publicKey: values.publicKey ?? publicKeyOf(generated),
    persistentKeepalive: values.keepalive,
    addresses: addresses.map((address) => interfaceAddress(address, familyBits(address.family))),
    ...poolsFor({ addresses, pools, ipv6: values.ipv6 && mtu >= MIN_MTU.ipv6 }, input),
    access: accessFor(values, input, dns?.servers),
    used: [...networks.used, ...usedAs("the Service range", values.serviceCIDRs)],
  };
  const options: ClientOptions = {
    privateKey: values.publicKey === undefined ? generated : undefined,
    mtu,
    ipv6: values.ipv6,
    routes: [...(values.services ? services : []), ...listedRoutes(values.allow)],
    dns,
    allTraffic: values.allTraffic,
    via: values.via,
  };
  const warnings = accessWarnings(request.access, values.services ? services : [], input);
  if (values.allTraffic && daemonSet === undefined && request.access?.allow === undefined)
    warnings.push(
      "cannot read the agents' DaemonSet; if they run with --peer-access=mesh, this Peer needs --allow mesh to reach the internet",
    );
  return { input, peers, request, options, warnings };
}

function summary(
  { name, values }: Job,
  plan: PeerPlan,
  gateway: string | undefined,
  { access }: PeerRequest,
): string[] {
  const { file, qr, publicKey, allTraffic } = values;
  const addresses = plan.addresses.map(({ address }) => address.text).join(", ");
  const warnings = [
    ...nodeWarnings(plan),
    ...plan.problems.filter(
      ({ object, reason }) =>
        object.kind === "Peer" && object.name === name && (values.ipv6 || reason !== "peer-without-family"),
    ),
  ];
  const start =
    file === undefined
      ? "Save the output as kilomesh.conf, and run: wg-quick up ./kilomesh.conf"
      : startHint(file);
  return [
    ...warnings.map((problem) => `warning: ${problemText(problem)}`),
    ...(allTraffic && !values.ipv6 ? ["warning: with --ipv6=false, IPv6 traffic bypasses the tunnel"] : []),
    ...(allTraffic && !values.dns
      ? [
          "warning: some WireGuard apps block the local resolver with --all-traffic; if names do not resolve, use --dns",
        ]
      : []),
    ...(plan.topology.segments.some(({ gateways }) => gateways.length > 1)
      ? [
          "warning: this file cannot follow a failover, so a location is unreachable while its elected node is down; `kgctl connect` follows",
        ]
      : []),
    `Added Peer ${name} with address ${addresses}.`,
    ...(access?.allow ? [`It may reach ${access.allow.join(", ")}.`] : []),
    ...(access?.expires ? [`Its access ends at ${access.expires}.`] : []),
    ...(gateway === undefined
      ? []
      : [`${allTraffic ? "Other" : "Service"} traffic goes through ${gateway}.`]),
    ...(publicKey === undefined ? [] : ["Insert the private key in the [Interface] section."]),
    qr ? "Scan the code with the WireGuard app. It contains the private key." : start,
  ];
}

/** wg-quick names the interface after the file, and looks in /etc/wireguard unless it is given a path. */
function startHint(file: string): string {
  if (/(^|\/)[\w=+.-]{1,15}\.conf$/.test(file))
    return `To connect, run: wg-quick up ${shellQuote(file.includes("/") ? file : `./${file}`)}`;
  return `Wrote ${file}. For wg-quick, rename it to at most 15 letters or digits, followed by .conf.`;
}

function screenOf(io: Io) {
  const isTerminal = io.isTerminal("stdout");
  return {
    colour: isTerminal && !process.env.NO_COLOR && process.env.TERM !== "dumb",
    columns: (isTerminal && process.stdout.columns) || undefined,
  };
}
