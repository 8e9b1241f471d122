#!/bin/sh
# Builds the files of a release, and uploads them.
# docs/development/releasing.md lists the files and the variables.
# usage: scripts/release.sh build|publish
set -eu
cd "$(dirname "$0")/.."

ACTION=${1:-}
OUT=dist/release
ARCHITECTURES="amd64 arm64"
VERSION=$(node -p 'require("./package.json").version')

fail() {
  echo "cannot $ACTION the release: $1" >&2
  exit 1
}

check_input() {
  echo "${REGISTRY:-}" | grep -Eqx '[a-z0-9.-]+(:[0-9]+)?(/[a-z0-9._-]+)*' || fail "set REGISTRY to HOST/PATH, in lower case"
  [ "${TAG:-v$VERSION}" = "v$VERSION" ] || fail "the tag is $TAG, but package.json has version $VERSION"
  for chart in charts/*; do
    for field in version appVersion; do
      grep -Fqx "$field: $VERSION" "$chart/Chart.yaml" || fail "$field in $chart/Chart.yaml is not $VERSION"
    done
  done
}

build() {
  helm=$(scripts/helm.sh)
  syft=$(scripts/tool.sh syft)
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' INT TERM
  rm -rf $OUT
  mkdir -p $OUT
  for architecture in $ARCHITECTURES; do
    ARCHITECTURE=$architecture scripts/image/build.sh "$REGISTRY/kg:$VERSION" "$OUT/image-$architecture.tar"
    SYFT_CHECK_FOR_APP_UPDATE=false "$syft" scan "docker-archive:$OUT/image-$architecture.tar" --platform "linux/$architecture" \
      --source-name "$REGISTRY/kg" --source-version "$VERSION" --output "spdx-json=$OUT/image-$architecture.spdx.json"
  done
  for chart in charts/*; do
    name=${chart#*/}
    cp -r "$chart" "$work"
    sed -i "s|repository: kilomesh/kg|repository: $REGISTRY/kg|" "$work/$name/values.yaml"
    "$helm" package "$work/$name" --destination "$work"
    # Helm and npm would give their files the same name.
    mv "$work/$name-$VERSION.tgz" "$OUT/chart-$name-$VERSION.tgz"
  done
  for manifest in deploy/*; do sed "s|kilomesh/kg:|$REGISTRY/kg:|" "$manifest" >"$OUT/${manifest#*/}"; done
  npm pack --silent --ignore-scripts=false --pack-destination $OUT
  tar -tf "$OUT/kilomesh-$VERSION.tgz" package/dist/netlink-x64.node package/dist/netlink-arm64.node >/dev/null ||
    fail "the npm package lacks an addon (run scripts/install.sh image)"
  (cd $OUT && sha256sum -- * >SHA256SUMS)
}

publish() {
  (cd $OUT && sha256sum --quiet --check SHA256SUMS) || fail "$OUT is missing or has changed (run make release)"
  grep -Fq "image: $REGISTRY/kg:$VERSION" $OUT/kubeadm.yaml || fail "$OUT was built for another registry or version"
  helm=$(scripts/helm.sh)
  crane=$(scripts/tool.sh crane)
  oras=$(scripts/tool.sh oras)
  cd $OUT
  # All three tools read the Docker configuration that this writes.
  [ -z "${REGISTRY_PASSWORD:-}" ] ||
    printf %s "$REGISTRY_PASSWORD" | "$crane" auth login "${REGISTRY%%/*}" --username "${REGISTRY_USER:?}" --password-stdin
  set --
  for architecture in $ARCHITECTURES; do
    image=$("$crane" push "image-$architecture.tar" "$REGISTRY/kg:$VERSION-$architecture")
    "$oras" attach --artifact-type application/spdx+json "$image" "image-$architecture.spdx.json:application/spdx+json"
    set -- "$@" --manifest "$image"
  done
  "$crane" index append --docker-empty-base --tag "$REGISTRY/kg:$VERSION" "$@"
  # crane and oras use HTTP for localhost by default; Helm needs a flag.
  case $REGISTRY in localhost:*) plain=true ;; *) plain=false ;; esac
  for chart in chart-*.tgz; do "$helm" push --plain-http=$plain "$chart" "oci://$REGISTRY/charts"; done
  case $VERSION in *-*) channel=next ;; *) channel=latest ;; esac
  set --
  if [ -n "${NPM_TOKEN:-}" ]; then
    # npm expands the variable itself, which keeps the token out of the command line.
    server=$(npm config get registry | sed 's|^https*:||; s|/*$|/|')
    set -- "npm_config_$server:_authToken=\${NPM_TOKEN}"
  fi
  env "$@" npm publish --tag $channel "./kilomesh-$VERSION.tgz"
}

case $ACTION in
build | publish) ;;
*) echo "usage: scripts/release.sh build|publish" >&2 && exit 2 ;;
esac
check_input
"$ACTION"
