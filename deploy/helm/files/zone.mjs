// Writes the zone of the pod's machine into the node's settings, as its rack.
import { readFileSync, writeFileSync } from 'node:fs';

const { ZONE, LABEL, MACHINE, NAMESPACE, ACCOUNT, ROLE } = process.env;
const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;

async function machineZone() {
  if (!ROLE) throw new Error(`the pod has no label ${LABEL}: set zones.readNodes=true`);
  const server = `https://${host.includes(':') ? `[${host}]` : host}:${port}`;
  const response = await fetch(`${server}/api/v1/nodes/${MACHINE}`, {
    headers: { authorization: `Bearer ${readFileSync('/api/token', 'utf8')}` },
    signal: AbortSignal.timeout(30_000),
  });
  const binding = `${ACCOUNT}-${NAMESPACE} --clusterrole ${ROLE} --serviceaccount ${NAMESPACE}:${ACCOUNT}`;
  if (response.status === 403)
    throw new Error(`forbidden; run: kubectl create clusterrolebinding ${binding}`);
  if (!response.ok) throw new Error(`the API server responded with ${response.status}`);
  return (await response.json()).metadata.labels?.[LABEL];
}

try {
  const zone = ZONE || (await machineZone());
  writeFileSync('/tmp/zone.toml', zone ? `rack = "${zone}"\n` : '');
  console.log(zone ? `rack ${zone}` : `${MACHINE} has no label ${LABEL}: using the default rack`);
} catch (error) {
  console.error(`cannot read the zone of ${MACHINE}: ${(error.cause ?? error).message}`);
  process.exitCode = 1;
}
