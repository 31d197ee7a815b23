import { endedMs } from '../../core/repair/cut-offs.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { compareVersions, formatVersion } from '../../core/version/version.js';
import type { BatchOperation, RecordStorage } from '../../env/storage.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { utf8Decode } from '../../stdx/bytes.js';
import {
  isExpiredValue,
  LOSS_KEY,
  readWatermarkKey,
  SHARD_FOLDER,
  WATERMARKS,
} from '../../store/api/format.js';
import type { MemoryDisk } from '../memory-disk.js';
import { ownersOfData } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import type { SimMachine } from '../sim-machine.js';
import type { Findings } from './findings.js';
import { GainedCutOffs } from './gained-cut-offs.js';
import { replacing, watchedRecords } from './replacing.js';
import { watermarkOnDisk, watermarksIn } from './watermark-on-disk.js';
import type { World } from './world.js';

export interface WatermarkWatchParts {
  readonly world: World;
  readonly findings: Findings;
  /** Whether the disk is a stale image or a clone. */
  readonly isWrongDisk: (disk: MemoryDisk) => boolean;
  /** Called for each tombstone that a node purges. */
  readonly purged: (machine: string, key: Uint8Array) => void;
}

/** Counts of removed data across all nodes. */
export interface Forgotten {
  /** How often a node raised its watermarks. */
  readonly rises: number;
  /** Purged tombstones, counted once per node. */
  readonly purged: number;
  /** Values dropped because all other replicas had purged their tombstone. */
  readonly dropped: number;
  /** Expired values whose bytes were dropped. */
  readonly swept: number;
  /** Records removed from nodes that do not own them. */
  readonly cleared: number;
}

/**
 * Checks disk writes against the purge watermark rules (`floor-broken`).
 * - A watermark trails the current time by at least the grace period, or the hint window if only
 *   expired values go by it. So does a record that its complete owner purges.
 * - A removed record is at or below some owner's watermark.
 * - When a tombstone is purged, no owner has an older record for its key, unless it was rolled back.
 * - A new owner has received the watermark before it serves reads.
 * - A node accepts no record at or below its own watermark.
 */
export class WatermarkWatch {
  readonly #parts: WatermarkWatchParts;
  readonly #gained = new GainedCutOffs();
  readonly #counts = { rises: 0, purged: 0, dropped: 0, swept: 0, cleared: 0 };

  constructor(parts: WatermarkWatchParts) {
    this.#parts = parts;
  }

  forgotten(): Forgotten {
    return { ...this.#counts };
  }

  /** Wraps a node's env to observe its writes. */
  watch({ machine }: NodeRun, env: MeasuredEnv): MeasuredEnv {
    const records = watchedRecords(env.records, (storage) => this.#watchStorage(machine, storage));
    return { ...env, records };
  }

  /** Starts checking the plans that a node applies. */
  follow({ node }: NodeRun): void {
    node.metadata.subscribe((view) => {
      const missing = this.#gained.findMissing(view, this.#machines());
      if (missing !== undefined)
        this.#report(`${missing.name} gains a range without its watermark`, missing.dataKey);
    });
  }

  #watchStorage(machine: SimMachine, storage: RecordStorage): RecordStorage {
    return replacing(storage, {
      write: async (batch, options) => {
        if (!this.#parts.isWrongDisk(machine.disk)) this.#check(machine, batch);
        await storage.write(batch, options);
      },
    });
  }

  /** Checks a batch before it is written. */
  #check(machine: SimMachine, batch: readonly BatchOperation[]): void {
    const isBelowWatermark = batch.some(({ key }) => isWatermark(key));
    for (const operation of batch) {
      const { key } = operation;
      if (operation.type === 'put' && isWatermark(key))
        this.#checkWatermarks(machine, key, operation.value);
      if (key[0] !== DATA_KEYS.gte[0]) continue;
      const held = copyOf(machine.disk, key);
      // The version of a corrupt record is unknown.
      if (held === 'damaged') continue;
      if (operation.type === 'del') this.#checkRemoval(machine, key, held);
      else if (!isBelowWatermark) this.#checkPut(machine, operation, held);
    }
  }

  #checkWatermarks({ name, disk }: SimMachine, key: Uint8Array, value: Uint8Array): void {
    const before = watermarksIn(key, disk.valueOf(SHARD_FOLDER, key));
    const runs = watermarksIn(key, value).runs();
    if (runs.some((run) => run.value > before.lowest(run))) this.#counts.rises += 1;
    const { namespace, kind } = readWatermarkKey(key);
    this.#gained.noteWritten(name, namespace, runs);
    const maxMs = this.#purgeableMs(kind === 'expired');
    const high = runs.find((run) => run.value > maxMs);
    if (high === undefined) return;
    const aboveMs = Math.round(high.value - maxMs);
    this.#report(`${name} raises a watermark ${aboveMs} ms too high`);
  }

  /** The latest time at which a purged delete can have been written, or a purged value have expired. */
  #purgeableMs(isExpiry: boolean): number {
    const { clocks, cluster } = this.#parts.world;
    const { graceMs, hintWindowMs } = cluster.settings;
    const isEarly = isExpiry && purgePolicyOf(cluster.settings).isEarly;
    return clocks.highest().wallMs - (isEarly ? hintWindowMs : graceMs);
  }

  /** An owner that is not complete may also drop a tombstone whose successor the others have purged. */
  #isTooYoung({ disk }: SimMachine, key: Uint8Array, held: StoredRecord): boolean {
    if (held.version.ms > watermarkOnDisk(disk, key)) return false;
    if (!isExpiredValue(held)) return held.version.ms > this.#purgeableMs(false);
    return endedMs(held) > this.#purgeableMs(true);
  }

  #checkRemoval(machine: SimMachine, key: Uint8Array, held: StoredRecord | undefined): void {
    if (held === undefined) return;
    const owners = ownersOfData(this.#parts.world.cluster, key);
    // A node may remove unowned data at any time, because no request reads it.
    if (owners?.includes(machine.name) === false) {
      this.#counts.cleared += 1;
      return;
    }
    this.#counts[held.tombstone ? 'purged' : 'dropped'] += 1;
    const others = this.#machines().filter(({ name }) => owners?.includes(name) !== false);
    const watermarkMs = Math.max(...others.map(({ disk }) => watermarkOnDisk(disk, key)));
    const what = `${held.tombstone ? 'a tombstone' : 'a value'} at ${formatVersion(held.version)}`;
    if (held.version.ms > watermarkMs)
      this.#report(`${machine.name} removes ${what}, above every watermark`, key);
    if (!held.tombstone) return;
    if (this.#isTooYoung(machine, key, held))
      this.#report(`${machine.name} purges ${what} too early`, key);
    this.#parts.purged(machine.name, decodeDataKey(key).key);
    this.#gained.notePurged(key);
    for (const { name, disk } of others) {
      if (isRecovering(disk)) continue;
      const copy = copyOf(disk, key);
      if (typeof copy !== 'object' || compareVersions(copy.version, held.version) >= 0) continue;
      const older = `one at ${formatVersion(copy.version)}`;
      this.#report(`${machine.name} purges ${what} while ${name} still has ${older}`, key);
    }
  }

  #checkPut(
    { name, disk }: SimMachine,
    { key, value }: Extract<BatchOperation, { readonly type: 'put' }>,
    held: StoredRecord | undefined,
  ): void {
    const record = decodeRecord(key, value);
    if (typeof record !== 'object') return;
    const order = held === undefined ? -1 : compareVersions(held.version, record.version);
    if (order === 0 && record.tombstone && held?.tombstone === false) this.#counts.swept += 1;
    if (order >= 0 || record.version.ms > watermarkOnDisk(disk, key)) return;
    const what = `a copy at ${formatVersion(record.version)}`;
    this.#report(`${name} accepts ${what}, at or below its watermark`, key);
  }

  /** The machines whose disk is neither stale nor cloned. */
  #machines(): readonly SimMachine[] {
    const { cluster } = this.#parts.world;
    return cluster.machines().filter(({ disk }) => !this.#parts.isWrongDisk(disk));
  }

  #report(message: string, dataKey?: Uint8Array): void {
    const key = dataKey && utf8Decode(decodeDataKey(dataKey).key);
    const about = key === undefined ? {} : { key };
    this.#parts.findings.add('floor-broken', `${key ?? 'a range'}: ${message}`, about);
  }
}

function isWatermark(key: Uint8Array): boolean {
  return key[0] === WATERMARKS.gte[0] && key[1] === WATERMARKS.gte[1];
}

function isRecovering(disk: MemoryDisk): boolean {
  return disk.valueOf(SHARD_FOLDER, LOSS_KEY) !== undefined;
}

function copyOf(disk: MemoryDisk, dataKey: Uint8Array): StoredRecord | 'damaged' | undefined {
  const bytes = disk.valueOf(SHARD_FOLDER, dataKey);
  const copy = bytes && decodeRecord(dataKey, bytes);
  return typeof copy === 'string' ? 'damaged' : copy;
}
