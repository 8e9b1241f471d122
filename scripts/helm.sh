#!/bin/sh
# Prints the path of the pinned helm 4.1, which scripts/kubectl.sh fetches; --present means the same as there.
# The tests compare rendered charts as text, and other versions may format them differently.
set -eu

kubectl=$(KILOMESH_KUBECTL=fetched "$(dirname "$0")/kubectl.sh" "$@")
echo "$(dirname "$kubectl")/helm"
