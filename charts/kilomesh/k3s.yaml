# Values for k3s. Start it with --flannel-backend=none, unless you add flannel.yaml for its built-in flannel.
api:
  # On every node, k3s forwards this address to a healthy API server. It is [::1] if IPv6 is the first family, and
  # --https-listen-port and --lb-server-port change the port. `kgctl install` detects that.
  server: https://127.0.0.1:6444
# The CNI configuration of k3s has this plugin too.
cni:
  bandwidth: true
