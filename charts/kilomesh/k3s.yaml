# Values for k3s with --flannel-backend=none. On every node, k3s forwards this address to a healthy API server.
api:
  server: https://127.0.0.1:6444
