/** Claims the client's link on this machine, and removes the links of earlier runs. */
import { assertPortFree, ClientLink, hasNetAdmin, linkAliases } from "../linux/client/index.ts";
import { createDeviceDriver } from "../linux/index.ts";
import { tryLockLink } from "../linux/lock/index.ts";
import { type Report, VpnError } from "./report.ts";

/** The aliases that mark the client's links. Later versions rely on them to clean up. */
const TEMPORARY = "kgctl connect";
const KEPT = "kgctl connect --clean-up=false";

export const SUDO_ADVICE = 'sudo hides your kubeconfig, so use "sudo -E" or pass --kubeconfig ~/.kube/config';

/** @throws VpnError */
export function requirePrivileges(): void {
  if (hasNetAdmin()) return;
  throw new VpnError(
    `cannot connect: creating a WireGuard link needs root or CAP_NET_ADMIN. Run kgctl with sudo; ${SUDO_ADVICE}`,
  );
}

export interface ClaimedLink {
  /** Does not exist until `create`. */
  readonly link: ClientLink;
  /** Creates the link. It replaces one that `--clean-up=false` left behind. */
  create(signal: AbortSignal): Promise<void>;
  /** Releases the claim without changing the link. */
  release(): Promise<void>;
}

/**
 * Takes the same lock as the agent, and removes the links of crashed runs, whose routes would be in the way.
 * @throws VpnError if the name is in use; MissingToolError if WireGuard is not available
 */
export async function claimLink(name: string, isKept: boolean, report: Report): Promise<ClaimedLink> {
  const advice = "choose another name with --interface";
  const unlock = await tryLockLink(name);
  if (unlock === undefined)
    throw new VpnError(`cannot use ${name}: an agent or another kgctl connect is using it; ${advice}`);
  try {
    const aliases = linkAliases();
    const alias = aliases.get(name);
    if (alias !== undefined && alias !== TEMPORARY && alias !== KEPT)
      throw new VpnError(
        `cannot use ${name}: the link exists, and kgctl connect did not create it; ${advice}`,
      );
    for (const [other, otherAlias] of aliases) {
      if (otherAlias !== TEMPORARY) continue;
      const unlockOther = other === name ? async () => {} : await tryLockLink(other);
      if (unlockOther !== undefined) await removeLeftover(other, TEMPORARY, report).finally(unlockOther);
    }
    const link = await openLink(name, isKept ? KEPT : TEMPORARY, report);
    return {
      link,
      async create(signal) {
        if (alias === KEPT) await removeLeftover(name, KEPT, report);
        await link.ensure(signal);
      },
      async release() {
        link.close();
        await unlock();
      },
    };
  } catch (error) {
    await unlock();
    throw error;
  }
}

/** Kilo's default. Other WireGuard links often use it too. */
const DEFAULT_PORT = 51820;

/** Resolves to 0, which means any port, if none was requested and the default is taken. @throws VpnError */
export async function choosePort(name: string, requested: number | undefined): Promise<number> {
  const port = requested ?? DEFAULT_PORT;
  try {
    await assertPortFree(name, port);
    return port;
  } catch (cause) {
    if (requested === undefined) return 0;
    throw new VpnError(`cannot use --port: UDP port ${port} is taken`, { cause });
  }
}

async function removeLeftover(name: string, alias: string, report: Report): Promise<void> {
  const link = await openLink(name, alias, report);
  await link.remove().finally(() => link.close());
  report("info", `removed ${name} and its routes, which an earlier run left behind`);
}

async function openLink(name: string, alias: string, report: Report): Promise<ClientLink> {
  // Another link with the same key belongs to the user, for example through wg-quick.
  const device = await createDeviceDriver({
    name,
    removesStaleLinks: false,
    onWarning: (message) => report("warn", message),
  });
  return new ClientLink(name, alias, device);
}
