// Command etcd is etcd's own server, built from its Go module for the tests: Debian's is 3.4, and WatchList needs 3.5 or newer.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	etcdmain.Main(os.Args)
}
