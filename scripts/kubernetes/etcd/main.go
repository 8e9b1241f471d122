// Command etcd builds the etcd server for the tests. Debian 12 has 3.4, and WatchList needs 3.5 or newer.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	etcdmain.Main(os.Args)
}
