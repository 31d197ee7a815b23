#!/bin/sh
# Prints the Secret kv-tls: ca.crt, and each node's certificate and key. It never includes ca.key.
# With the name of a router's certificate, it prints kv-router-tls, which holds no node's key.
# For a Helm release with another name than kv, set RELEASE.
#
#     deploy/kubernetes/tls-secret.sh ~/.config/kv/certs/prod | kubectl apply --server-side -f -
set -eu

fail() {
  printf '%s\n' "$1" >&2
  exit 2
}

# Prints a file as an entry of the Secret.
entry() {
  [ -r "$2" ] || fail "cannot read $2: pass an authority's directory, and issue the certificates first"
  printf "  '%s': %s\n" "$1" "$(base64 <"$2" | tr -d '\n')"
}

case $# in
1) name=${RELEASE:-kv} ;;
2) name=${RELEASE:-kv}-router ;;
*) fail "usage: $0 DIR [ROUTER], where DIR is an authority's directory, such as ~/.config/kv/certs/prod" ;;
esac

# Collect all entries first: applying half a Secret would delete the other half.
entries=$(
  entry ca.crt "$1/ca.crt"
  if [ $# = 2 ]; then
    entry router.crt "$1/routers/$2/router.crt"
    entry router.key "$1/routers/$2/router.key"
  else
    for node in "$1"/nodes/*; do
      entry "${node##*/}.crt" "$node/node.crt"
      entry "${node##*/}.key" "$node/node.key"
    done
  fi
)

printf '%s\n' 'apiVersion: v1' 'kind: Secret' 'metadata:' "  name: $name-tls" "  labels: { app: $name }" 'data:' "$entries"
