import { tokenOf } from '../../core/ring/token.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import { compareVersions } from '../../core/version/version.js';
import { equalBytes, utf8Encode } from '../../stdx/bytes.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { newestViewOf } from '../newest-view.js';
import type { SimCluster } from '../sim-cluster.js';
import type { SimClient } from '../workload/sim-client.js';
import type { Findings } from './findings.js';
import { watermarkOnDisk } from './watermark-on-disk.js';
import type { World } from './world.js';

/**
 * Time allowed after the last fault for all nodes to see each other up and agree on the epoch and
 * ring.
 */
const SETTLE_MS = 90_000;
/**
 * Further time allowed for replicas to converge without reads: one repair cycle plus a retry after
 * a failure.
 */
const REPAIR_MS = 120_000;
/** Polling interval. Inspecting all nodes costs more than simulating them in between. */
const POLL_MS = 500;
/** Attempts to read a key at `all` before reporting it, and the delay between attempts. */
const READS = 5;
const READ_AGAIN_MS = 3_000;

/**
 * Checks, after all faults, that the nodes agree, every key is readable at `all` and its replicas
 * are equal.
 */
export async function checkConvergence(
  world: World,
  auditor: SimClient,
  { keys, findings }: { readonly keys: readonly string[]; readonly findings: Findings },
): Promise<void> {
  if (!(await settles(world))) {
    findings.add('not-converged', `${SETTLE_MS} ms after the last fault ${describeNodes(world)}`);
    return;
  }
  await awaitRepair(world, { namespace: 'default', keys }, findings);
  for (const key of keys) {
    const failure = await readAll(world, auditor, key);
    if (failure !== undefined)
      findings.add('not-converged', `${key} cannot be read from all replicas: ${failure}`, { key });
    else {
      const difference = differenceOf(world, 'default', key);
      if (difference !== undefined)
        findings.add(
          'not-converged',
          `${key} differs on ${difference} after it was read from all`,
          { key },
        );
    }
  }
}

/** Checks that background repair converges all replicas without the help of reads. */
export async function awaitRepair(
  world: World,
  { namespace, keys }: { readonly namespace: string; readonly keys: readonly string[] },
  findings: Findings,
): Promise<void> {
  let differing = keys;
  for (let waitedMs = 0; waitedMs < REPAIR_MS; waitedMs += POLL_MS) {
    differing = differing.filter(
      (key) =>
        differenceOf(world, namespace, key) !== undefined && !isCorrupt(world, namespace, key),
    );
    if (differing.length === 0) return;
    await world.cluster.scheduler.advance(POLL_MS);
  }
  for (const key of differing)
    findings.add(
      'not-converged',
      `${key} differs on ${differenceOf(world, namespace, key) ?? 'none'} after ${REPAIR_MS} ms of repair`,
      { key },
    );
}

async function settles({ cluster }: World): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < SETTLE_MS; waitedMs += POLL_MS) {
    if (isSettled(cluster)) return true;
    await cluster.scheduler.advance(POLL_MS);
  }
  return isSettled(cluster);
}

/** Whether all members that were not removed are running and in agreement. */
function isSettled(cluster: SimCluster): boolean {
  const members = newestViewOf(cluster)?.metadata.members ?? [];
  return cluster.isSettled(members.filter(({ state }) => state !== 'removed').length);
}

async function readAll(world: World, auditor: SimClient, key: string): Promise<string | undefined> {
  let failure: string | undefined;
  for (let i = 0; i < READS; i++) {
    if (i > 0) await world.cluster.scheduler.advance(READ_AGAIN_MS);
    const intent = { client: auditor.name, kind: 'get', key, level: 'all' } as const;
    const reading = auditor.run({ ...intent, value: undefined, ttlMs: undefined });
    const result = await world.cluster.scheduler.settle(reading, SETTLE_MS);
    if (result.kind !== 'failed') return undefined;
    failure = result.code;
  }
  return failure;
}

/** Names two owners whose replicas of a key differ, if any. */
function differenceOf(world: World, namespace: string, key: string): string | undefined {
  const { dataKey, copies } = copiesOf(world, namespace, key);
  const [first] = copies;
  const other = copies.find(
    ({ copy }) => first !== undefined && !isSameCopy(dataKey, copy, first.copy),
  );
  return first === undefined || other === undefined ? undefined : `${first.name} and ${other.name}`;
}

/**
 * Whether a replica was corrupted after it was written. Repair compares hashes computed at write
 * time, so the next read finds the damage instead.
 */
function isCorrupt(world: World, namespace: string, key: string): boolean {
  const { dataKey, copies } = copiesOf(world, namespace, key);
  return copies.some(({ copy }) => copy.length > 0 && decodeRecord(dataKey, copy) === 'corrupt');
}

interface Copies {
  readonly dataKey: Uint8Array;
  /** One entry per running owner. `copy` is empty if the owner has no record. */
  readonly copies: readonly { readonly name: string; readonly copy: Uint8Array }[];
}

function copiesOf(world: World, namespaceName: string, key: string): Copies {
  const bytes = utf8Encode(key);
  const token = tokenOf(bytes);
  const view = world.cluster.running()[0]?.node.metadata.current();
  const namespace = view?.metadata.namespaces.find(({ name }) => name === namespaceName);
  if (view === undefined || namespace === undefined) return { dataKey: bytes, copies: [] };
  const dataKey = encodeDataKey({ namespace: namespace.id, token, key: bytes });
  const owners = view.placementOf(namespace).replicaSetOf(token);
  const disks = world.cluster
    .running()
    .filter(({ node }) => owners.includes(node.nodeId))
    .map(({ machine: { name, disk } }) => ({ name, disk }));
  const watermarkMs = Math.max(0, ...disks.map(({ disk }) => watermarkOnDisk(disk, dataKey)));
  const wallMs = world.clocks.lowestMs();
  const copies = disks.map(({ name, disk }) => {
    const copy = disk.valueOf(SHARD_FOLDER, dataKey);
    return {
      name,
      copy: copy === undefined || mayGo(dataKey, copy, { watermarkMs, wallMs }) ? NONE : copy,
    };
  });
  return { dataKey, copies };
}

const NONE = new Uint8Array(0);

/**
 * Whether a record counts as absent: a tombstone or expired value that an owner may have purged.
 */
function mayGo(
  dataKey: Uint8Array,
  copy: Uint8Array,
  { watermarkMs, wallMs }: { readonly watermarkMs: number; readonly wallMs: number },
): boolean {
  const record = decodeRecord(dataKey, copy);
  if (typeof record !== 'object' || record.version.ms > watermarkMs) return false;
  if (isSetRecord(record)) return record.tombstone;
  return record.tombstone || (record.expiresAtMs ?? Infinity) <= wallMs;
}

/**
 * Whether two records are equal, or differ only because one node has already swept the expired
 * value.
 */
function isSameCopy(dataKey: Uint8Array, a: Uint8Array, b: Uint8Array): boolean {
  if (equalBytes(a, b)) return true;
  const one = decodeRecord(dataKey, a);
  const other = decodeRecord(dataKey, b);
  if (typeof one !== 'object' || typeof other !== 'object') return false;
  const isSwept = one.tombstone !== other.tombstone && one.expiresAtMs !== undefined;
  return (
    isSwept &&
    one.expiresAtMs === other.expiresAtMs &&
    compareVersions(one.version, other.version) === 0
  );
}

function describeNodes(world: World): string {
  const running = world.cluster.running();
  const views = running.map(({ machine, node }) => {
    const { epoch, nodes } = node.admin.describe();
    const others = nodes.filter(({ liveness }) => liveness !== 'up');
    const suspicions = others.map(({ name, liveness }) => `${name} ${liveness}`).join(', ');
    return `${machine.name} is at epoch ${epoch}${suspicions === '' ? '' : ` and sees ${suspicions}`}`;
  });
  const down = world.cluster
    .machines()
    .filter(({ name }) => !running.some(({ machine }) => machine.name === name));
  return [...views, ...down.map(({ name }) => `${name} is not up`)].join('; ');
}
