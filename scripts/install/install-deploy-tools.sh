#!/usr/bin/env bash
# Installs what `npm run test:deploy` needs besides Node.js. Run it as root, on Debian or Ubuntu.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

missing=()
for package in bubblewrap iproute2 prometheus python3-venv systemd util-linux; do
  status=$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null || true)
  [ "$status" = installed ] || missing+=("$package")
done
# For the examples. Go itself comes below, because Debian's is too old.
command -v mvn >/dev/null || missing+=(maven)
command -v javac >/dev/null || missing+=(default-jdk-headless)

if [ ${#missing[@]} -gt 0 ]; then
  # Debian starts a service when it installs it, unless it is masked. The tests run their own.
  if [[ " ${missing[*]} " == *' prometheus '* ]]; then
    mkdir -p /etc/systemd/system
    ln -sf /dev/null /etc/systemd/system/prometheus.service
  fi
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
fi

[ -x .cache/venv/bin/pip ] || python3 -m venv .cache/venv
.cache/venv/bin/pip install --quiet --no-compile --only-binary :all: -r test/deploy/requirements.txt

if [ ! -x .cache/kubernetes/bin/helm ]; then
  if ! command -v micromamba >/dev/null; then
    echo 'install micromamba, so that this script can install Kubernetes, etcd and Helm' >&2
    exit 1
  fi
  micromamba create --quiet --yes --prefix "$PWD/.cache/kubernetes" --channel conda-forge \
    kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4.2 etcd=3.4
fi

if ! command -v go >/dev/null && [ ! -x .cache/go/bin/go ]; then
  micromamba create --quiet --yes --prefix "$PWD/.cache/go" --channel conda-forge go-nocgo
fi

mkdir -p .cache/consumer
cp test/deploy/consumer/{package.json,package-lock.json} .cache/consumer
npm ci --prefix .cache/consumer --ignore-scripts --no-audit --no-fund --loglevel error
