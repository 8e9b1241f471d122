/** The flags and the operand of `kgctl service`. */
import { UsageError } from "../../framework/errors.ts";
import { booleanFlag, durationFlag, OUTPUT_FLAG, optionalFlag } from "../../framework/flag-types.ts";
import { CLUSTER_FLAGS } from "../clients.ts";

export const SERVICE_FLAGS = {
  output: OUTPUT_FLAG,
  ...CLUSTER_FLAGS,
  namespace: optionalFlag({
    name: "namespace",
    short: "n",
    value: "NAMESPACE",
    help: "Namespace of the Service; defaults to that of the context",
  }),
} as const;

export const CHANGE_FLAGS = {
  wait: booleanFlag({
    name: "wait",
    default: true,
    help: "Wait for the controller, unless --wait=false is given",
  }),
  timeout: durationFlag({ name: "timeout", default: "30s", help: "How long to wait for the controller" }),
  ...SERVICE_FLAGS,
} as const;

/** Also accepts `service/NAME`, which `kubectl get -o name` prints. @throws UsageError */
export function parseServiceName(operand = ""): string {
  const name = operand.replace(/^(services?|svc)\//, "");
  if (/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) return name;
  throw new UsageError(
    `expected the name of a Service, such as web, with its namespace in --namespace (${operand})`,
  );
}
