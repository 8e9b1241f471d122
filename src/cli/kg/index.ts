/** All commands of `kg`. The daemons' bundles in bin/ contain only the commands of their role. */
import { version } from "../framework/command.ts";
import { agent } from "./agent.ts";
import { blockedList, blockedRelease } from "./blocked.ts";
import { cleanUp } from "./clean-up.ts";
import { clustermesh } from "./clustermesh.ts";
import { clustermeshPlan } from "./clustermesh-plan.ts";
import { completion } from "./completion.ts";
import { installCni } from "./install-cni.ts";
import { meshmesh } from "./meshmesh.ts";
import { plan } from "./plan.ts";
import { stopKilo } from "./stop-kilo.ts";
import { testPod } from "./test-pod.ts";
import { tunnel } from "./tunnel.ts";
import { webhook } from "./webhook.ts";

export const KG_COMMANDS = [
  agent,
  plan,
  cleanUp,
  blockedList,
  blockedRelease,
  tunnel,
  installCni,
  stopKilo,
  clustermesh,
  clustermeshPlan,
  meshmesh,
  webhook,
  testPod,
  completion,
  version,
];
