# `make help` lists the targets and prints the lines that start with ##.
##
## Variables:
##   SUITES="a b"        test, test-full: run only these suites
##   SEED=N              fuzz: repeat the run with this seed
##   ONCE=1              demos: run the checks, then exit
##   FAILOVER=1          demo: unplug a gateway and print the outage
##   RELAY=1             demo: block a direct path and show its relay
##   WIREGUARD=userspace demos: use wireguard-go even if the kernel has WireGuard
##   API=real            demos, bench: use kube-apiserver and etcd
##   WHAT="a b"          bench: run these benchmarks, or a group (mesh, holds, agent, gateways, clustermesh, services, meshmesh, cluster, dashboard, all)
##   RECORD=1            bench, with WHAT=all or a run that docs/benchmarks.md lists: regenerate that page
##   IMAGE=NAME:TAG      image: the name in the archive; ARCHITECTURE=arm64 or amd64 builds for another machine
##   REGISTRY=HOST/PATH  release, publish: the registry for images and charts

SHELL := /bin/sh
.DEFAULT_GOAL := help
.SUFFIXES:
BIN := node_modules/.bin
# Nodes keep an image whose tag they already have, so each commit gets its own.
IMAGE ?= localhost/kg:sha-$(shell git rev-parse --short=7 HEAD 2>/dev/null || echo unknown)

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile
	@sed -n 's/^## \{0,1\}//p' Makefile

.PHONY: check
check: lint unit ## Run lint and unit

.PHONY: lint
lint: node_modules/.package-lock.json ## Check formatting, lint rules, types and dead code
	$(BIN)/biome check --error-on-warnings
	$(BIN)/tsc -p .
	$(BIN)/tsc -p src/dashboard/page
	$(BIN)/knip
	$(BIN)/knip --config knip.programs.json

.PHONY: unit
unit: node_modules/.package-lock.json ## Run unit and seeded property tests, and check import rules and generated files
	node scripts/suites.mjs unit

.PHONY: fuzz
fuzz: node_modules/.package-lock.json ## Run the property tests and simulations with new seeds; no other target does
	@seed=$(or $(SEED),$$(shuf -i 1-2000000000 -n 1)); echo "To repeat this run: make fuzz SEED=$$seed"; \
	FUZZ_SEED=$$seed FAILOVER_FIRST_SEED=$$seed node scripts/suites.mjs unit fuzz

.PHONY: fix
fix: node_modules/.package-lock.json ## Format the code and apply automatic lint fixes
	$(BIN)/biome check --write

.PHONY: build
build: node_modules/.package-lock.json ## Build the programs into dist/
	node scripts/build.mjs

.PHONY: test
test: install build ## Run what CI runs: check, drivers, lab, a real API server, e2e, kernel WireGuard (root)
	node scripts/suites.mjs $(SUITES)

.PHONY: test-full
test-full: install build ## Run test, plus variants, other Kubernetes versions, emulated machines and long faults (root)
	node scripts/suites.mjs --full $(SUITES)

.PHONY: e2e
e2e: install build ## Install, upgrade and uninstall the chart in a real cluster, under traffic (root)
	node scripts/suites.mjs e2e

.PHONY: test-apiserver
test-apiserver: install build ## Test the client, CRDs and lab on real API servers; builds Kubernetes 1.37 once (root)
	node scripts/suites.mjs --full contract kubernetes kubernetes-1.37 etcd-3.4 lab-real

.PHONY: test-cluster
test-cluster: install build ## Test real clusters on Kubernetes 1.37, cgroup v2 and the cross-built image (root)
	node scripts/suites.mjs cluster cluster-v2 image

.PHONY: test-kernel
test-kernel: install build ## Test the drivers and the demo on kernel WireGuard in a VM; installs QEMU (root)
	node scripts/suites.mjs guest kernel-drivers kernel

.PHONY: demo
demo: install build ## Run a mesh on this machine (root)
	$(if $(filter real,$(API)),scripts/kubernetes.sh >/dev/null)
	bin/lab demo $(if $(ONCE),--once) $(if $(FAILOVER),--failover) $(if $(RELAY),--relay) $(if $(WIREGUARD),--wireguard=$(WIREGUARD)) $(if $(API),--api=$(API))

.PHONY: demo-clusters
demo-clusters: install build ## Join three clusters with a ClusterMesh, then remove one (root)
	$(if $(filter real,$(API)),scripts/kubernetes.sh >/dev/null)
	bin/lab demo --clusters $(if $(ONCE),--once) $(if $(WIREGUARD),--wireguard=$(WIREGUARD)) $(if $(API),--api=$(API))

.PHONY: demo-meshmesh
demo-meshmesh: install build ## Connect three Cilium-like clusters by gossip, then move, remove and evict one (root)
	scripts/kubernetes.sh >/dev/null
	bin/lab demo --meshmesh $(if $(ONCE),--once)

.PHONY: bench
bench: install build ## Run benchmarks (root)
	@scripts/wireguard-go.sh >/dev/null
	$(if $(filter all dashboard,$(WHAT)),scripts/install.sh browser)
	$(if $(filter real,$(API))$(filter all holds meshmesh clustermesh api-restart peer-writes,$(WHAT)),scripts/kubernetes.sh >/dev/null)
	$(if $(API),LAB_API=$(API)) node scripts/bench.mjs $(WHAT)

.PHONY: screenshot
screenshot: install build ## Retake docs/dashboard.png from a mesh in the lab (root)
	@scripts/install.sh browser
	$(BIN)/esbuild test/e2e/dashboard/screenshot.ts --bundle --platform=node --format=esm --packages=external --outfile=.build/screenshot.mjs
	node .build/screenshot.mjs

.PHONY: prove
prove: bench ## Alias of bench

.PHONY: image
image: node_modules/.package-lock.json ## Build the image as dist/image.tar, for nodes without a registry; needs no Docker
	@mkdir -p dist
	scripts/image/build.sh $(IMAGE) dist/image.tar
	@echo "On each node: ctr --namespace k8s.io images import image.tar"
	@echo "Then:         kgctl install --image $(IMAGE)"

.PHONY: release
release: node_modules/.package-lock.json ## Build images with SBOMs, charts, manifests and the npm package into dist/release
	@scripts/install.sh image go
	scripts/release.sh build

.PHONY: publish
publish: ## Upload the output of make release
	scripts/release.sh publish

.PHONY: install
install: ## Install missing Debian packages; test, demo and bench targets do this too (root)
	@scripts/install.sh

.PHONY: clean
clean: ## Remove build output, but not node_modules
	rm -rf dist .build

# npm writes this file last, so it is older than the lock file after a pull that changed a dependency.
node_modules/.package-lock.json: package-lock.json
	npm ci --ignore-scripts --no-audit --no-fund
	@touch $@
