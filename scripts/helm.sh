#!/bin/sh
# Prints the path of the pinned Helm 4.1, which scripts/kubectl.sh fetches. Accepts that script's --present.
# The tests compare rendered charts as text, and other versions may format them differently.
set -eu

kubectl=$(KILOMESH_KUBECTL=fetched "$(dirname "$0")/kubectl.sh" "$@")
echo "$(dirname "$kubectl")/helm"
