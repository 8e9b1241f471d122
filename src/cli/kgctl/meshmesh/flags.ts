/** The flags that the commands of `kgctl meshmesh` share, and those of the installed pod. */
import type { Installation } from "../../../inspection/meshmesh/index.ts";
import { type CiliumOptions, NAME } from "../../../meshmesh/model/index.ts";
import { errorMessage, InputError } from "../../../runtime/index.ts";
import { optionalFlag } from "../../framework/flag-types.ts";
import { type FlagArgument, type FlagValues, flagValues } from "../../framework/flags.ts";
import { CILIUM_FLAGS, ciliumOptions } from "../../kg/meshmesh-flags.ts";
import { INSTALLATION_FLAGS, withInstallation } from "../clients.ts";

const { daemonSet: _, ...CLUSTER_FLAGS } = INSTALLATION_FLAGS;

export const FLAGS = {
  ...CLUSTER_FLAGS,
  namespace: { ...CLUSTER_FLAGS.namespace, help: "Namespace of the meshmesh chart" },
} as const;

export const KEY_SECRET_FLAG = optionalFlag({
  name: "gossip-key-secret",
  value: "NAME",
  help: "Secret with the gossip keys; read from the Deployment by default",
});

export function withMeshmesh<T>(
  values: FlagValues<typeof FLAGS>,
  action: (installation: Installation) => Promise<T>,
): Promise<T> {
  const { namespace } = values;
  return withInstallation(values, (client) => action({ client, namespace }));
}

/** The options that a pod with these flags would have. */
export function deployedOptions(flags: ReadonlyMap<string, string>): CiliumOptions {
  const found = Object.values(CILIUM_FLAGS).flatMap((flag): FlagArgument[] => {
    const text = flags.get(flag.name);
    return text === undefined ? [] : [[flag, text]];
  });
  try {
    return ciliumOptions(flagValues(CILIUM_FLAGS, found).values);
  } catch (error) {
    throw new InputError(`the Deployment ${NAME} has an invalid flag: ${errorMessage(error)}`);
  }
}
