#!/bin/sh
# Prints the Secret kv-tls: ca.crt, and each node's certificate and key. It never includes ca.key.
#
#     deploy/kubernetes/tls-secret.sh ~/.config/kv/certs/prod | kubectl apply --server-side -f -
set -eu

fail() {
  printf '%s\n' "$1" >&2
  exit 2
}

# Prints a file as an entry of the Secret.
entry() {
  [ -r "$2" ] || fail "cannot read $2: pass an authority's directory, and issue every node's certificate"
  printf "  '%s': %s\n" "$1" "$(base64 <"$2" | tr -d '\n')"
}

[ $# -eq 1 ] || fail "usage: $0 DIR, where DIR is an authority's directory, such as ~/.config/kv/certs/prod"

# Collect all entries first: applying half a Secret would delete the other half.
entries=$(
  entry ca.crt "$1/ca.crt"
  for node in "$1"/nodes/*; do
    entry "${node##*/}.crt" "$node/node.crt"
    entry "${node##*/}.key" "$node/node.key"
  done
)

printf '%s\n' 'apiVersion: v1' 'kind: Secret' 'metadata:' '  name: kv-tls' '  labels: { app: kv }' 'data:' "$entries"
