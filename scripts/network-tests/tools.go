//go:build tools

// Keeps the programs that scripts/network-tests.sh builds in go.mod.
package network

import (
	_ "github.com/onsi/ginkgo/v2/ginkgo"
	_ "k8s.io/kubernetes/test/images/agnhost"
)
