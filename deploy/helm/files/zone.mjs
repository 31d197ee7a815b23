// Writes the zone of the pod's machine into the settings of its node or router, as its rack.
import { readFileSync, writeFileSync } from 'node:fs';

const { ZONE, LABEL, MACHINE, NAMESPACE, ACCOUNT, ROLE, IS_ROUTER } = process.env;
const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;

async function machineZone() {
  if (!ROLE) throw new Error(`the pod has no label ${LABEL}: set zones.readNodes=true`);
  const server = `https://${host.includes(':') ? `[${host}]` : host}:${port}`;
  const response = await fetch(`${server}/api/v1/nodes/${MACHINE}`, {
    headers: { authorization: `Bearer ${readFileSync('/api/token', 'utf8')}` },
    signal: AbortSignal.timeout(IS_ROUTER ? 5_000 : 30_000),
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
  const instead = IS_ROUTER ? 'preferring no rack' : 'using the default rack';
  console.log(zone ? `rack ${zone}` : `${MACHINE} has no label ${LABEL}: ${instead}`);
} catch (error) {
  console.error(`cannot read the zone of ${MACHINE}: ${(error.cause ?? error).message}`);
  // A router only prefers its rack, so it starts without one.
  if (IS_ROUTER) writeFileSync('/tmp/zone.toml', '');
  else process.exitCode = 1;
}
