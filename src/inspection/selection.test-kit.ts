import { planInput } from "../mesh/fixtures.test-kit.ts";
import type { MeshSelection } from "./mesh.ts";

/** The chart's DaemonSet, with the planner's test options in place of its flags. */
export const SELECTION: MeshSelection = {
  namespace: "kube-system",
  daemonSet: "kilomesh",
  isNamespaceGiven: false,
  isDaemonSetGiven: false,
  parseAgentSettings: () => ({
    options: planInput("").options,
    mtu: undefined,
    acceptNamespace: "kube-system",
  }),
  overrides: {},
};
