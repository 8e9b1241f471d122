/** Turns the flags of `kgctl connect` into a session. */
import { generateKey, publicKeyOf } from "../../../linux/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { createLogger } from "../../../telemetry/index.ts";
import { type Platform, peerNameOf, type Report, type Session } from "../../../vpn/index.ts";
import { isDnsName, SecretKey } from "../../../wireguard/index.ts";
import { UsageError } from "../../framework/errors.ts";
import type { Io } from "../../framework/io.ts";
import { MIN_MTU } from "../../kg/flags.ts";
import { meshSelection } from "../mesh-flags.ts";
import type { ConnectValues } from "./flags.ts";

/** A key has 44 characters. The rest allows for whitespace. */
const MAX_KEY_BYTES = 4096;

/** @throws UsageError, InputError */
export async function createSession(
  platform: Platform,
  values: ConnectValues,
  io: Io,
  operand?: string,
): Promise<Session> {
  const name = operand ?? peerNameOf(io.hostname());
  if (!isDnsName(name))
    throw new UsageError(
      `cannot name a Peer "${name}": use lower-case letters, digits, - and ., as in: kgctl connect my-laptop`,
    );
  const asksForIPv6 = values.allowedIP?.address.family === 6;
  if (asksForIPv6 && !values.ipv6) throw new UsageError("cannot use --ipv6=false with an IPv6 --allowed-ip");
  const file = values.privateKey;
  const privateKey = file === undefined ? generateKey() : SecretKey.parse(await io.read(file, MAX_KEY_BYTES));
  if (privateKey === undefined || privateKey.isZero())
    throw new InputError(`cannot use ${file}: it does not hold a WireGuard key; create one with: wg genkey`);
  const levels = createLogger({ level: values.logLevel });
  const report: Report = (severity, message) => {
    if (!levels.isEnabled(severity)) return;
    if (severity === "warn" || severity === "error")
      io.printError(`${severity === "warn" ? "warning" : "error"}: ${message}`);
    else io.print(message);
  };
  const publicKey = publicKeyOf(privateKey);
  const { dnsServer: server, clusterDomain: domain } = values;
  return {
    name,
    privateKey,
    publicKey,
    hasKeyFile: file !== undefined,
    requested: values.allowedIP,
    platform,
    options: values,
    dns: values.dns || server || domain ? { server, domain } : undefined,
    selection: meshSelection(values),
    ipv6: asksForIPv6 || (values.ipv6 && values.mtu >= MIN_MTU.ipv6 && !platform.lacksIPv6?.()),
    report,
  };
}
