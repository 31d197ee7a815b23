#!/usr/bin/env bash
# Renders the Helm chart into deploy/kubernetes/, or into the directory given.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH=$PWD/.cache/kubernetes/bin:$PATH
out=${1:-deploy/kubernetes}

# render FILE SUMMARY TEMPLATE...
render() {
  local file=$1 summary=$2 text
  shift 2
  # Our own names need no quotes, and users' scripts replace `image: kv`.
  text=$(helm template kv deploy/helm --namespace storage --set router.enabled=true,shrinkGuard=cluster \
    "${@/#/--show-only=templates/}" | sed '/^# Source: /d; /^$/d; s/"\(kv[a-z.-]*\)"/\1/g')
  printf '%s\n' "# $summary See docs/operating/kubernetes.md." \
    '# Generated from deploy/helm by `npm run gen:manifests`.' "$text" >"$out/$file"
}

render kv.yaml 'Three nodes with TLS. In your copy, set `image`, `replicas` and the one `namespace`.' \
  shrink-guard.yaml account.yaml nodes.yaml
render router.yaml 'Two routers for the nodes of kv.yaml. In your copy, set `image` and the one `namespace`.' routers.yaml
