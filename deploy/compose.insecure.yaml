# Runs compose.yaml without certificates. Every account on this machine, and every container on the
# project's network, can then read and change everything. Do not publish the ports beyond loopback.
#
#     docker compose -f deploy/compose.yaml -f deploy/compose.insecure.yaml up --wait
services:
  n1: &node
    environment: { KV_INSECURE: 'true' }
  n2: *node
  n3: *node
  router:
    environment: { KV_INSECURE: 'true', KV_ROUTER_TLS_DIR: '' }
