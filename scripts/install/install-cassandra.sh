#!/usr/bin/env bash
# Installs Cassandra and its client for `npm run bench -- release`. It needs Java 17 and Maven.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
home=$PWD/.cache/cassandra

if ! command -v mvn >/dev/null; then
  echo 'install Maven, or unpack Apache Cassandra 5.0 and set CASSANDRA_HOME to it' >&2
  exit 1
fi
mvn --batch-mode --quiet dependency:copy -Dartifact=org.apache.cassandra:cassandra-all:5.0.9:pom \
  -DoutputDirectory="$home" -Dmdep.stripVersion
mvn --batch-mode --quiet --file "$home/cassandra-all.pom" dependency:copy dependency:copy-dependencies \
  -Dartifact=org.apache.cassandra:cassandra-all:5.0.9 -DincludeScope=runtime -DoutputDirectory="$home/lib"
npm install --prefix "$home" --ignore-scripts --no-audit --no-fund --loglevel error cassandra-driver@4.8.0
