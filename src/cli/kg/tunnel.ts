import { runTunnel } from "../../agent/index.ts";
import { defineCommand, VERSION } from "../framework/command.ts";
import { AGENT_FLAGS, interfaceName } from "./flags.ts";

export const tunnel = defineCommand({
  name: "tunnel",
  summary: "Run wireguard-go separately from the agent, on kernels without WireGuard",
  usage: "[FLAGS]",
  description:
    "Run this in its own pod or service, and start the agent with --wireguard=tunnel. WireGuard sessions then survive agent restarts. If the kernel has WireGuard, the command stays idle. Stopping it removes the interface until it runs again.",
  flags: { interface: AGENT_FLAGS.interface, logLevel: AGENT_FLAGS.logLevel },
  run: (values) => runTunnel({ ...values, interface: interfaceName(values.interface) }, VERSION),
});
