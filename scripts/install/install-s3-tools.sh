#!/usr/bin/env bash
# Installs what `npm run test:s3` needs besides Node.js: SeaweedFS, rclone and age. It needs micromamba.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tools=$PWD/.cache/s3-tools

if [ -x "$tools/bin/weed" ] && [ -x "$tools/bin/rclone" ] && [ -x "$tools/bin/age" ]; then exit; fi
if ! command -v micromamba >/dev/null; then
  echo 'install micromamba, or put weed, rclone, age and age-keygen on the PATH and skip this script' >&2
  exit 1
fi
micromamba create --quiet --yes --prefix "$tools" --channel conda-forge seaweedfs=4.18 rclone=1.73 age
