/**
 * A DaemonSet that stands in for Kilo's. Its container `kilo` is a shell that `kg stop-kilo` takes for Kilo's
 * agent, and that breaks the node's mesh on SIGTERM, as Kilo does. Our own agent runs beside it to build that mesh.
 */
import { BUSYBOX } from "./node-files.ts";

/** Exists on a node on which the stand-in has handled SIGTERM. */
export const CLEANED_UP = "/var/lib/kilo/cleaned-up";

/** The node's routes when the stand-in's pod started. */
export const ROUTES = "/var/lib/kilo/routes";

/** BusyBox selects its applet by the name of the link, while /proc/PID/exe shows the file. */
const INSTALL = `cd /stand-in
cat /bin/busybox >kg; echo kilo.squat.ai/last-seen >>kg; busybox ln -s kg sh; busybox mkfifo idle
cat >run <<END
#!/stand-in/sh
trap 'echo >${CLEANED_UP}; ip route flush dev kilo0; exit' TERM
read line <>/stand-in/idle
END
busybox chmod +x kg run
ip route >${ROUTES}`;

const KILOMESH = "kilomesh.local/kilomesh:test";
const LABELS = { "app.kubernetes.io/name": "kilo" };
const METADATA = { name: "kilo", namespace: "kube-system", labels: LABELS };

const HOST_PATHS = {
  state: "/var/lib/kilo",
  wireguard: "/var/run/wireguard",
  "cni-config": "/etc/cni/net.d",
  "cni-plugins": "/opt/cni/bin",
};

function container(name: string, image: string, command: readonly string[]) {
  return {
    name,
    image,
    command,
    imagePullPolicy: "Never",
    env: [{ name: "NODE_NAME", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
    securityContext: { privileged: true },
    volumeMounts: [
      { name: "stand-in", mountPath: "/stand-in" },
      ...Object.entries(HOST_PATHS).map(([name, path]) => ({
        name,
        mountPath: name === "cni-plugins" ? `/host${path}` : path,
      })),
    ],
  };
}

/** The nodes need a WireGuard device that outlives the pod. */
export function kiloStandIn(apiServer: string): object[] {
  const args = [
    "--hostname=$(NODE_NAME)",
    `--master=${apiServer}`,
    "--encapsulate=never",
    "--subnet=10.9.0.0/24",
  ];
  const spec = {
    serviceAccountName: "kilo",
    hostNetwork: true,
    tolerations: [{ operator: "Exists" }],
    initContainers: [
      container("install", BUSYBOX, ["sh", "-c", INSTALL]),
      container("install-cni", KILOMESH, ["kg", "install-cni"]),
    ],
    containers: [
      {
        // Kilo has no failover. With it, an outage in one test would cause a failback in the next.
        ...container("mesh", KILOMESH, ["kg", "--wireguard=tunnel", "--failover=false"]),
        args,
        ports: [{ containerPort: 1107 }],
      },
      { ...container("kilo", BUSYBOX, ["/stand-in/run"]), args },
    ],
    volumes: [
      { name: "stand-in", emptyDir: {} },
      ...Object.entries(HOST_PATHS).map(([name, path]) => ({
        name,
        hostPath: { path, type: "DirectoryOrCreate" },
      })),
    ],
  };
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: METADATA },
    {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: "kilo" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ kind: "ServiceAccount", name: "kilo", namespace: METADATA.namespace }],
    },
    {
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata: METADATA,
      spec: { selector: { matchLabels: LABELS }, template: { metadata: { labels: LABELS }, spec } },
    },
  ];
}
