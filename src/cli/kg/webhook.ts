import { CLUSTER_MESHES, type ClusterMeshObject, reviewMesh } from "../../clustermesh/index.ts";
import type { RawObject } from "../../kube/index.ts";
import {
  type CertificateFiles,
  type Finding,
  PEER_REVIEWERS,
  type Reviewers,
  runWebhook,
  WEBHOOK_NAME,
} from "../../webhook/index.ts";
import { defineCommand, VERSION } from "../framework/command.ts";
import { UsageError } from "../framework/errors.ts";
import { listenFlag, stringFlag } from "../framework/flag-types.ts";
import { AGENT_FLAGS } from "./flags.ts";

export const webhook = defineCommand({
  name: "webhook",
  summary: "Run the admission webhook that validates Peers and ClusterMeshes",
  usage: "[FLAGS]",
  description:
    "Without --cert-file, the webhook issues and renews its own certificate. It stores the certificate in a Secret in $POD_NAMESPACE, which replicas share, and writes the CA into the ValidatingWebhookConfiguration. See docs/reference/webhook.md for installation.",
  // The first five flags and their defaults are Kilo's.
  flags: {
    certFile: stringFlag({
      name: "cert-file",
      value: "FILE",
      default: "",
      help: "Externally managed TLS certificate; reloaded when it changes",
    }),
    keyFile: stringFlag({
      name: "key-file",
      value: "FILE",
      default: "",
      help: "Private key for --cert-file",
    }),
    listen: listenFlag({ name: "listen", default: ":8443", help: "HTTPS address for admission requests" }),
    listenMetrics: listenFlag({
      name: "listen-metrics",
      default: ":1107",
      help: "Address of /metrics, /healthz and /readyz (plain HTTP)",
    }),
    logLevel: AGENT_FLAGS.logLevel,
    name: stringFlag({
      name: "name",
      value: "NAME",
      default: WEBHOOK_NAME,
      help: "Name of the Service, the Secret and the ValidatingWebhookConfiguration",
    }),
    kubeconfig: AGENT_FLAGS.kubeconfig,
    master: AGENT_FLAGS.master,
  },
  run(values) {
    const files = certificateFiles(values.certFile, values.keyFile);
    return runWebhook(
      { ...values, files, namespace: process.env.POD_NAMESPACE || undefined },
      REVIEWERS,
      VERSION,
    );
  },
});

/** Combined here, because the webhook and clustermesh modules may not import each other. */
const REVIEWERS: Reviewers = {
  ...PEER_REVIEWERS,
  [`${CLUSTER_MESHES.kind}.${CLUSTER_MESHES.group}`]: (raw: RawObject): readonly Finding[] => {
    // The API server validates the object against the CRD's schema before it calls the webhook.
    const { errors, warnings } = reviewMesh(raw as ClusterMeshObject);
    return [
      ...errors.map((error) => ({ ...error, rejects: true })),
      ...warnings.map((message) => ({ field: "spec.clusters", message, rejects: false })),
    ];
  },
};

function certificateFiles(certificate: string, key: string): CertificateFiles | undefined {
  if (certificate === "" && key === "") return undefined;
  if (certificate !== "" && key !== "") return { certificate, key };
  throw new UsageError("--cert-file and --key-file must be given together");
}
