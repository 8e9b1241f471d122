// Command kube-apiserver is Kubernetes' own API server, built from its Go module for the tests. Which minor it is, is decided by the module
// file it is built with: go.mod is the newest one, v1.34.mod an older one that users still run (go build -modfile=v1.34.mod).
package main

import (
	"os"
	_ "time/tzdata"

	"k8s.io/component-base/cli"
	_ "k8s.io/component-base/logs/json/register"
	_ "k8s.io/component-base/metrics/prometheus/clientgo"
	_ "k8s.io/component-base/metrics/prometheus/version"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
)

func main() {
	os.Exit(cli.Run(app.NewAPIServerCommand()))
}
