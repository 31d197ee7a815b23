#!/usr/bin/env bash
# Installs what `npm run test:python` needs: the Python client, pytest, ruff and mypy.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tools=.cache/python-tools
python=python$(cat clients/python/.python-version)

if ! command -v "$python" >/dev/null; then
  echo "install $python, which the Python client needs" >&2
  exit 1
fi
[ -x "$tools/bin/$python" ] || "$python" -m venv --clear "$tools"
# Compiling grpcio would take an hour.
"$tools/bin/pip" install --quiet --no-compile --only-binary :all: \
  --editable clients/python --group clients/python/pyproject.toml:dev
