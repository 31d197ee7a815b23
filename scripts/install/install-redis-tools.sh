#!/usr/bin/env bash
# Installs what `npm run test:redis` needs besides Node.js: Valkey, yarn, pnpm, and Redis clients in
# three languages. It needs Python 3, and either micromamba or both Valkey 9 and Go on the PATH.
# Run it again after changing a program in test/redis/clients.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tools=$PWD/.cache/redis-tools
clients=test/redis/clients
PATH=$tools/conda/bin:$PATH

missing=()
command -v valkey-server >/dev/null || missing+=('valkey-server=9')
command -v go >/dev/null || missing+=(go)
if [ ${#missing[@]} -gt 0 ]; then
  if ! command -v micromamba >/dev/null; then
    echo "install ${missing[*]}, or micromamba so that this script can install it" >&2
    exit 1
  fi
  micromamba create --quiet --yes --prefix "$tools/conda" --channel conda-forge "${missing[@]}"
fi

[ -x "$tools/venv/bin/pip" ] || python3 -m venv "$tools/venv"
"$tools/venv/bin/pip" install --quiet --no-compile --only-binary :all: -r $clients/requirements.txt
mkdir -p "$tools/js"
cp $clients/{*.mjs,package.json,package-lock.json} "$tools/js"
npm ci --prefix "$tools/js" --ignore-scripts --no-audit --no-fund --loglevel error
CGO_ENABLED=0 go -C $clients/go build -buildvcs=false -o "$tools/go-redis" .
