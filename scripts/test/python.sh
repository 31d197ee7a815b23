#!/usr/bin/env bash
# Checks the Python client, and tests it against real nodes. Its arguments go to pytest.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
cache=$PWD/.cache/python
tools=$PWD/.cache/python-tools/bin

if [ ! -x "$tools/pytest" ]; then
  echo 'pytest is missing: run scripts/install/install-python-tools.sh' >&2
  exit 1
fi
cd clients/python
status=0
"$tools/ruff" check --no-cache || status=1
"$tools/ruff" format --no-cache --check || status=1
"$tools/mypy" --cache-dir "$cache/mypy" || status=1
"$tools/pytest" --quiet -o "cache_dir=$cache/pytest" "$@" || status=1
exit $status
