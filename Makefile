# Kilomesh. `make help` lists the targets.
SHELL := /bin/sh
.DEFAULT_GOAL := help
.SUFFIXES:
BIN := node_modules/.bin

.PHONY: help
help: ## this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile

.PHONY: check
check: lint unit ## lint and unit; needs no root

.PHONY: lint
lint: node_modules/.package-lock.json ## format, lint, types and dead code
	$(BIN)/biome check --error-on-warnings
	$(BIN)/tsc -p .
	$(BIN)/knip

.PHONY: unit
unit: node_modules/.package-lock.json ## unit tests, seeded property tests, import rules and generated files
	node scripts/suites.mjs unit

.PHONY: fix
fix: node_modules/.package-lock.json ## format, and repair what the linter can repair by itself
	$(BIN)/biome check --write

.PHONY: build
build: node_modules/.package-lock.json ## the programs, into dist/
	node scripts/build.mjs

.PHONY: test
test: install build ## what CI runs (root): check, drivers, the lab, a real API server, e2e, kernel WireGuard. SUITES="a b": only those
	node scripts/suites.mjs $(SUITES)

.PHONY: test-full
test-full: install build ## test, plus other Kubernetes versions, emulated machines and long faults (root). SUITES="a b": only those
	node scripts/suites.mjs --full $(SUITES)

.PHONY: e2e
e2e: install build ## the chart in one real cluster: install, upgrade under traffic, uninstall (root)
	node scripts/suites.mjs e2e

.PHONY: test-apiserver
test-apiserver: install build ## the client, the CRDs and the lab on real API servers; builds Kubernetes 1.37 once (root)
	node scripts/suites.mjs contract kubernetes kubernetes-1.37 etcd-3.4 lab-real

.PHONY: test-cluster
test-cluster: install build ## real clusters on Kubernetes 1.37, which it builds once; cgroup v2; the image for another architecture (root)
	node scripts/suites.mjs cluster cluster-v2 image

.PHONY: test-kernel
test-kernel: install build ## drivers and demo on the WireGuard of Debian's kernel, in an emulated machine (root; installs qemu)
	node scripts/suites.mjs guest kernel-drivers kernel

.PHONY: demo
demo: install build ## a real mesh on this machine (root). ONCE=1: check all paths and take it down; WIREGUARD=userspace: wireguard-go also where the kernel has WireGuard; API=real: kube-apiserver
	$(if $(filter real,$(API)),scripts/kubernetes.sh >/dev/null)
	bin/lab demo $(if $(ONCE),--once) $(if $(WIREGUARD),--wireguard=$(WIREGUARD)) $(if $(API),--api=$(API))

.PHONY: demo-clusters
demo-clusters: install build ## three clusters that one ClusterMesh joins, and one that leaves again (root); ONCE, WIREGUARD and API as for demo
	$(if $(filter real,$(API)),scripts/kubernetes.sh >/dev/null)
	bin/lab demo --clusters $(if $(ONCE),--once) $(if $(WIREGUARD),--wireguard=$(WIREGUARD)) $(if $(API),--api=$(API))

.PHONY: bench
bench: install build ## Run benchmarks (root). WHAT="a b": these or a group; WHAT=all RECORD=1: regenerate docs/benchmarks.md
	$(if $(filter real,$(API))$(filter all holds clustermesh api-restart peer-writes,$(WHAT)),scripts/kubernetes.sh >/dev/null)
	$(if $(API),LAB_API=$(API)) node scripts/bench.mjs $(WHAT)

.PHONY: prove
prove: bench ## The same as bench. WHAT=mesh, holds, clustermesh or cluster; API=real: on kube-apiserver

.PHONY: release
release: node_modules/.package-lock.json ## images with SBOMs, charts, manifests and the npm package, into dist/release. REGISTRY=HOST/PATH
	@scripts/install.sh image go
	scripts/release.sh build

.PHONY: publish
publish: ## uploads what make release built. REGISTRY=HOST/PATH
	scripts/release.sh publish

.PHONY: install
install: ## Debian packages that are missing (root); make test, demo, prove and bench do it by themselves
	@scripts/install.sh

.PHONY: clean
clean: ## removes what was built, not node_modules
	rm -rf dist .build

# npm writes this file last; it is older than the lock after a pull that changed a dependency.
node_modules/.package-lock.json: package-lock.json
	npm ci --ignore-scripts --no-audit --no-fund
	@touch $@
