# A ClusterMesh of two clusters. To see the Peers that each would get:
#   cd docs/examples/clustermesh && kg clustermesh plan -f mesh.yaml --cluster cluster-a=a.yaml --cluster cluster-b=b.yaml
apiVersion: kilo.squat.ai/v1alpha1
kind: ClusterMesh
metadata:
  name: production
  namespace: kilo-system
spec:
  clusters:
    - name: cluster-a
      local: true
      allowedNetworks: [10.1.0.0/16, 10.200.0.0/24, 10.96.0.0/12]
    - name: cluster-b
      kubeconfigSecretRef: { name: cluster-b-kubeconfig, key: kubeconfig }
      allowedNetworks: [10.2.0.0/16, 10.200.1.0/24, 10.112.0.0/12]
      persistentKeepalive: 25
