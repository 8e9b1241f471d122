# Values for kubeadm. kube-proxy's kubeconfig has the control plane's address and contains no credentials.
api:
  kubeconfig: {configMap: kube-proxy, key: kubeconfig.conf}
