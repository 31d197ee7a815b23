// Keeps the cluster's size through `helm rollback`, which replays a revision's number of pods.
// Before it, `hold` takes the surplus pods away from the StatefulSet, which then cannot stop them.
// After it, `release` restores the number and returns the pods. Both steps can be repeated.
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

const { STEP, NAME, NAMESPACE, REPLICAS, PODS_PER_MACHINE, HAS_ISSUER } = process.env;
const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
const CORE = `api/v1/namespaces/${NAMESPACE}`;
const SET = `apis/apps/v1/namespaces/${NAMESPACE}/statefulsets/${NAME}`;
const CERTIFICATES = `apis/cert-manager.io/v1/namespaces/${NAMESPACE}/certificates`;
const SIZE = 'kv/size-before-rollback';
const MANAGER = 'kv-rollback';
const PATIENCE_MS = 60_000;

const range = (from, to) => Array.from({ length: to - from }, (_, n) => from + n);
const ordinalOf = (pod) => Number(pod.metadata.labels['apps.kubernetes.io/pod-index']);
const isHolder = ({ kind, name }) => kind === 'Service' && name === NAME;
const isHeld = (pod) => pod.metadata.ownerReferences?.some(isHolder);
const sizeOf = (set) => Math.max(set.spec.replicas, set.metadata.annotations?.[SIZE] ?? 0);
const listPods = async () => (await call(`${CORE}/pods?labelSelector=app=${NAME}`)).items;

/** Reads or patches an object, and returns undefined if it does not exist. */
async function call(path, patch) {
  const url = new URL(path, `https://${host.includes(':') ? `[${host}]` : host}:${port}`);
  if (patch) url.searchParams.set('fieldManager', MANAGER);
  const response = await fetch(url, {
    method: patch ? 'PATCH' : 'GET',
    headers: {
      authorization: `Bearer ${readFileSync('/api/token', 'utf8')}`,
      'content-type': 'application/merge-patch+json',
    },
    body: JSON.stringify(patch),
    signal: AbortSignal.timeout(30_000),
  });
  if (response.status === 404) return undefined;
  if (!response.ok) throw new Error((await response.json()).message);
  return await response.json();
}

/** Repeats a step while it fails: the role is new, and the controller writes to the same objects. */
async function retry(step) {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await pause(200);
    }
  }
}

/** Leaves `replicas` and this script's changes without a manager, so that Helm meets no conflict. */
async function disown() {
  const { resourceVersion, managedFields: all = [] } = (await call(SET)).metadata;
  const managedFields = all.filter((one) => one.manager !== MANAGER && one.subresource !== 'scale');
  for (const { fieldsV1 } of managedFields) delete fieldsV1['f:spec']?.['f:replicas'];
  await call(SET, { metadata: { resourceVersion, managedFields } });
}

/** Makes the Service the pod's controller, or else the StatefulSet. The latter always stays an owner. */
async function setHolder({ metadata: { name, uid, ownerReferences: owners = [] } }, service) {
  const ownerReferences = owners
    .filter((one) => !isHolder(one))
    .map((one) => (one.kind === 'StatefulSet' ? { ...one, controller: !service } : one));
  const holder = { apiVersion: 'v1', kind: 'Service', name: NAME, controller: true };
  if (service) ownerReferences.push({ ...holder, uid: service.metadata.uid });
  await call(`${CORE}/pods/${name}`, { metadata: { uid, ownerReferences } });
}

/** Helm deletes a Certificate that the revision lacks, unless its policy is `keep`. */
async function setPolicy(ordinal, policy) {
  const metadata = { annotations: { 'helm.sh/resource-policy': policy } };
  if (HAS_ISSUER) await retry(() => call(`${CERTIFICATES}/${NAME}-${ordinal}`, { metadata }));
}

function checkMachines(pods) {
  for (const machine of new Set(pods.map(({ spec }) => spec.nodeName))) {
    const { length } = pods.filter(({ spec }) => spec.nodeName === machine);
    if (machine && length > Number(PODS_PER_MACHINE))
      throw new Error(
        `${machine} runs ${length} pods, but this revision allows ${PODS_PER_MACHINE}: run helm upgrade with its values, and --set replicas=null,podsPerMachine=null`,
      );
  }
}

async function hold(set) {
  const [replicas, size] = [Number(REPLICAS), sizeOf(set)];
  checkMachines(await retry(listPods));
  if (size > replicas) {
    await retry(() => call(SET, { metadata: { annotations: { [SIZE]: String(size) } } }));
    for (const ordinal of range(replicas, size)) await setPolicy(ordinal, 'keep');
    await retry(async () => {
      const service = await call(`${CORE}/services/${NAME}`);
      if (!service) throw new Error(`the Service ${NAME} is missing: run helm upgrade first`);
      for (const pod of await listPods())
        if (ordinalOf(pod) >= replicas && !isHeld(pod)) await setHolder(pod, service);
      if ((await call(SET)).status.replicas > replicas)
        throw new Error('the StatefulSet still counts the surplus pods: check its controller');
    });
  }
  await retry(disown);
}

/** Returns the pods' volumes with cert-manager's Secret of every pod. */
function volumesFor({ volumes }, size) {
  const sources = volumes.find(({ name }) => name === 'tls').projected?.sources;
  for (const pod of range(0, size).map((ordinal) => `${NAME}-${ordinal}`)) {
    const items = ['crt', 'key'].map((end) => ({ key: `tls.${end}`, path: `${pod}.${end}` }));
    if (sources?.every(({ secret }) => secret?.name !== `${pod}-tls`))
      sources.push({ secret: { name: `${pod}-tls`, optional: true, items } });
  }
  return volumes;
}

async function release(set) {
  const held = (await retry(listPods)).filter(isHeld);
  // `--force-replace` drops the annotation.
  const replicas = Math.max(sizeOf(set), ...held.map((pod) => ordinalOf(pod) + 1));
  const template = { spec: { volumes: volumesFor(set.spec.template.spec, replicas) } };
  await retry(() => call(SET, { spec: { replicas, template } }));
  await retry(async () => {
    const { metadata, status } = await call(SET);
    if (status.observedGeneration !== metadata.generation)
      throw new Error('the StatefulSet has not noticed its size: check its controller');
  });
  for (const pod of held) {
    await setPolicy(ordinalOf(pod), null);
    await retry(async () => {
      const current = await call(`${CORE}/pods/${pod.metadata.name}`);
      if (current) await setHolder(current, undefined);
    });
  }
  await retry(() => call(SET, { metadata: { annotations: { [SIZE]: null } } }));
  await retry(disown);
}

try {
  const set = await retry(() => call(SET));
  if (set) await { hold, release }[STEP](set);
} catch (error) {
  console.error(`cannot keep the pods of ${NAME}: ${(error.cause ?? error).message}`);
  process.exitCode = 1;
}
