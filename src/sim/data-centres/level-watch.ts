import { isLocal } from '../../client/policies/route-policy.js';
import { KvError } from '../../core/errors.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { ClientRequest } from '../../core/operations.js';
import { tokenOf } from '../../core/ring/token.js';
import { setOf } from '../../core/siblings/set-codec.js';
import { covers } from '../../core/siblings/sibling-set.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import { compareVersions, formatVersion, type Version } from '../../core/version/version.js';
import type { ClusterView } from '../../node/services.js';
import { SHARD_FOLDER } from '../../node/store/store.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { ScheduledFault } from '../faults/fault.js';
import { dcOf } from '../faults/machine-list.js';
import type { MemoryDisk } from '../memory-disk.js';
import { newestViewOf } from '../newest-view.js';
import type { Findings } from '../run/findings.js';
import { watermarkOnDisk } from '../run/watermark-on-disk.js';
import type { SimCluster } from '../sim-cluster.js';
import type { RuleName } from '../workload/history.js';
import type { EndedOperation } from './ended-operation.js';
import { groupsOf, type Owner } from './level-groups.js';
import { MachineHealth, type Conditions } from './machine-health.js';

export interface LevelWatchParts {
  readonly cluster: SimCluster;
  readonly findings: Findings;
  readonly dcs: number;
  /** Whether the disk is a stale image or a clone. */
  readonly isWrongDisk: (disk: MemoryDisk) => boolean;
}

/** How many operations had to succeed, and how many of those ran while a link was cut. */
export interface Available {
  readonly operations: number;
  readonly duringCuts: number;
}

/** A key's stored form, and its owners: one set, or two while it moves. */
interface Placed {
  readonly dataKey: Uint8Array;
  readonly sets: readonly (readonly Owner[])[];
}

/**
 * Checks each operation against its level as it ends, in a cluster with several data centres.
 * - `level-not-met`: the replicas that the level requires hold what it wrote or read.
 * - `level-unavailable`: it succeeds if those replicas are healthy.
 * - `left-data-centre`: at a `local-` level, it goes only to nodes in the client's data centre.
 */
export class LevelWatch {
  readonly #parts: LevelWatchParts;
  readonly #health: MachineHealth;
  readonly #available = { operations: 0, duringCuts: 0 };
  #placementEpoch = 0;
  /** When a plan was last seen to run. */
  #movedMs = 0;

  constructor(parts: LevelWatchParts) {
    this.#parts = parts;
    this.#health = new MachineHealth(parts.cluster);
  }

  /** Learns the faults, which are timed from now. */
  start(faults: readonly ScheduledFault[]): void {
    this.#health.start(faults);
  }

  available(): Available {
    return { ...this.#available };
  }

  sent(client: string, { level }: ClientRequest, node: string): void {
    const { dcs, findings } = this.#parts;
    if (!isLocal(level) || dcOf(client, dcs) === dcOf(node, dcs)) return;
    const message = `${client} in ${dcOf(client, dcs)} sends a request at ${level} to ${node} in ${dcOf(node, dcs)}`;
    findings.add('left-data-centre', message);
  }

  ended(operation: EndedOperation): void {
    const { cluster } = this.#parts;
    this.#health.sample();
    const view = newestViewOf(cluster);
    const placed = view && place(view, operation);
    if (view === undefined || placed === undefined) return;
    const { plan, placementEpoch } = view.metadata;
    if (plan !== undefined || placementEpoch !== this.#placementEpoch)
      this.#movedMs = cluster.scheduler.nowMs();
    this.#placementEpoch = placementEpoch;
    this.#checkAvailable(operation, placed);
    const { result, startMs } = operation;
    // Other owners may have met the level of an operation that overlaps a plan.
    if (result instanceof KvError || startMs <= this.#movedMs) return;
    for (const version of result) this.#checkStored(operation, placed, version);
  }

  #checkStored(operation: EndedOperation, { dataKey, sets }: Placed, version: Version): void {
    const { cluster, dcs, isWrongDisk } = this.#parts;
    const [owners = []] = sets;
    const diskOf = (name: string): MemoryDisk => cluster.machine(name).disk;
    const groups = groupsOf(operation.level, owners, dcOf(operation.client, dcs));
    for (const { names, needed } of groups) {
      const holders = names.filter(
        (name) => isWrongDisk(diskOf(name)) || holds(diskOf(name), dataKey, version),
      );
      if (holders.length >= needed) continue;
      // The owners may have purged a record this old.
      if (owners.some(({ name }) => version.ms <= watermarkOnDisk(diskOf(name), dataKey))) return;
      const count = `${holders.length} of ${names.join(', ')} have it, not ${needed}`;
      this.#report('level-not-met', operation, `returns ${formatVersion(version)}, but ${count}`);
    }
  }

  #checkAvailable(operation: EndedOperation, placed: Placed): void {
    const conditions = this.#health.during(operation.startMs);
    if (!this.#mustSucceed(operation, placed, conditions)) return;
    this.#available.operations += 1;
    if (conditions.isCut) this.#available.duringCuts += 1;
    const { result } = operation;
    if (!(result instanceof KvError) || isAboutTheKey(result)) return;
    const text = `fails although enough replicas are healthy: ${result.code}, ${result.message}`;
    this.#report('level-unavailable', operation, text);
  }

  /**
   * Any node of the client's data centre may coordinate, so each must be healthy or plainly down.
   * Elsewhere a fault costs only its replica, and `local-` levels need neither those nor the links.
   */
  #mustSucceed(
    { client, level }: EndedOperation,
    { sets }: Placed,
    { stateOf, hasLinkFault }: Conditions,
  ): boolean {
    const { cluster, dcs } = this.#parts;
    const dc = dcOf(client, dcs);
    if (stateOf(client) !== 'healthy' || (hasLinkFault && !isLocal(level))) return false;
    if (
      cluster.machines().some(({ name }) => dcOf(name, dcs) === dc && stateOf(name) === 'unsteady')
    )
      return false;
    const groups = sets.flatMap((owners) => groupsOf(level, owners, dc));
    return (
      groups.length > 0 &&
      groups.every(
        ({ names, needed }) => names.filter((name) => stateOf(name) === 'healthy').length >= needed,
      )
    );
  }

  #report(rule: RuleName, { client, kind, key, level, id }: EndedOperation, text: string): void {
    const { findings, dcs } = this.#parts;
    const message = `a ${kind} of ${key} at ${level} by ${client} in ${dcOf(client, dcs)} ${text}`;
    findings.add(rule, message, { key, operations: id === undefined ? [] : [id] });
  }
}

function place(view: ClusterView, operation: EndedOperation): Placed | undefined {
  const namespace = view.metadata.namespaces.find(({ name }) => name === operation.namespace);
  if (namespace === undefined) return undefined;
  const key = utf8Encode(operation.key);
  const token = tokenOf(key);
  const { old, next } = view.ownersOf(namespace, token);
  return {
    dataKey: encodeDataKey({ namespace: namespace.id, token, key }),
    sets: (old === next ? [old] : [old, next]).map((set) =>
      set.flatMap((nodeId) => memberOf(view.metadata, nodeId) ?? []),
    ),
  };
}

/** Whether a disk has a version or what replaced it. A corrupt record may have been either. */
function holds(disk: MemoryDisk, dataKey: Uint8Array, version: Version): boolean {
  const stored = disk.valueOf(SHARD_FOLDER, dataKey);
  if (stored === undefined) return false;
  const record = decodeRecord(dataKey, stored);
  if (typeof record !== 'object') return true;
  return isSetRecord(record)
    ? covers(setOf(record).clock, version)
    : compareVersions(record.version, version) >= 0;
}

/** Whether the state of the key explains a failure, whatever the health of its replicas. */
function isAboutTheKey({ code, replicas }: KvError): boolean {
  return code === 'KV_TOO_MANY_SIBLINGS' || replicas.some(({ state }) => state === 'corrupt');
}
