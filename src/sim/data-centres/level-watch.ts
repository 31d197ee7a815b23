import { isLocal } from '../../client/policies/route-policy.js';
import { KvError } from '../../core/errors.js';
import type { ClientRequest } from '../../core/operations.js';
import { setOf } from '../../core/siblings/set-codec.js';
import { covers } from '../../core/siblings/sibling-set.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import { compareVersions, formatVersion, type Version } from '../../core/version/version.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { dcOf } from '../faults/machine-list.js';
import type { MemoryDisk } from '../memory-disk.js';
import { newestViewOf } from '../newest-view.js';
import { AvailabilityWatch, isClustersFault, type Available } from '../run/availability-watch.js';
import type { Findings } from '../run/findings.js';
import { SuccessWatch, type CallEnd } from '../run/success-watch.js';
import { watermarkOnDisk } from '../run/watermark-on-disk.js';
import type { World } from '../run/world.js';
import type { RuleName } from '../workload/history.js';
import type { EndedOperation } from './ended-operation.js';
import { groupsOf, place, type Placed } from './level-groups.js';

export interface LevelWatchParts {
  readonly world: World;
  readonly findings: Findings;
  readonly dcs: number;
  /** Whether the disk is a stale image or a clone. */
  readonly isWrongDisk: (disk: MemoryDisk) => boolean;
}

/**
 * Checks each operation against its level. The first and the last rule need several data centres.
 * - `level-not-met`: the replicas that the level requires hold what it wrote or read.
 * - `level-unavailable`: it succeeds if those replicas are reachable for most of its time.
 * - `never-succeeds`: some operation of its kind succeeds.
 * - `left-data-centre`: at a `local-` level, it goes only to nodes in the client's data centre.
 */
export class LevelWatch {
  readonly availability: AvailabilityWatch;
  readonly successes = new SuccessWatch();
  readonly #parts: LevelWatchParts;
  #placementEpoch = 0;
  /** When a plan was last seen to run. */
  #movedMs = 0;

  constructor(parts: LevelWatchParts) {
    this.#parts = parts;
    this.availability = new AvailabilityWatch(parts.world, parts.dcs);
  }

  /** Call it once, after the run. */
  checkAvailability(): Available {
    this.successes.check(this.#parts.findings);
    return this.availability.check({
      report: (one, text) => this.#report('level-unavailable', one, text),
      excuse: (excuse) => this.#parts.findings.excuse(excuse),
    });
  }

  sent(client: string, { level }: ClientRequest, node: string): void {
    const { dcs, findings } = this.#parts;
    if (!isLocal(level) || dcOf(client, dcs) === dcOf(node, dcs)) return;
    const message = `${client} in ${dcOf(client, dcs)} sends a request at ${level} to ${node} in ${dcOf(node, dcs)}`;
    findings.add('left-data-centre', message);
  }

  ended(operation: EndedOperation): void {
    const { cluster } = this.#parts.world;
    this.availability.ended({ endMs: cluster.scheduler.nowMs(), ...operation });
    this.successes.count(operation.kind, endOf(operation));
    if (this.#parts.dcs === 1) return;
    const view = newestViewOf(cluster);
    const placed = view && place(view, operation);
    if (view === undefined || placed === undefined) return;
    const { plan, placementEpoch } = view.metadata;
    if (plan !== undefined || placementEpoch !== this.#placementEpoch)
      this.#movedMs = cluster.scheduler.nowMs();
    this.#placementEpoch = placementEpoch;
    const { result } = operation;
    if (result instanceof KvError) return;
    for (const version of result) this.#checkStored(operation, placed, version);
  }

  #checkStored(operation: EndedOperation, { dataKey, sets }: Placed, version: Version): void {
    const { world, findings, dcs, isWrongDisk } = this.#parts;
    const [owners = []] = sets;
    const diskOf = (name: string): MemoryDisk => world.cluster.machine(name).disk;
    const groups = groupsOf(operation.level, owners, dcOf(operation.client, dcs));
    for (const { names, needed } of groups) {
      const holders = names.filter(
        (name) => isWrongDisk(diskOf(name)) || holds(diskOf(name), dataKey, version),
      );
      if (holders.length >= needed) continue;
      // Other owners may have met the level of an operation that overlaps a plan.
      const overlapsPlan = operation.startMs <= this.#movedMs;
      // The owners may have purged a record this old.
      const isOld = owners.some(({ name }) => version.ms <= watermarkOnDisk(diskOf(name), dataKey));
      if (overlapsPlan || isOld) {
        findings.excuse(overlapsPlan ? 'plan-overlap' : 'purged-record');
        return;
      }
      const count = `${holders.length} of ${names.join(', ')} have it, not ${needed}`;
      this.#report('level-not-met', operation, `returns ${formatVersion(version)}, but ${count}`);
    }
  }

  #report(rule: RuleName, { client, kind, key, level, id }: EndedOperation, text: string): void {
    const { findings, dcs } = this.#parts;
    const message = `a ${kind} of ${key} at ${level} by ${client} in ${dcOf(client, dcs)} ${text}`;
    findings.add(rule, message, { key, operations: id === undefined ? [] : [id] });
  }
}

function endOf({ result, isRefused = false }: EndedOperation): CallEnd {
  if (result instanceof KvError) return isClustersFault(result) ? 'failed' : 'refused';
  return isRefused ? 'refused' : 'succeeded';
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
