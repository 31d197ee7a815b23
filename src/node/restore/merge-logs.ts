import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type {
  NamespaceSnapshot,
  OnProgress,
  Snapshot,
  SnapshotKey,
  SnapshotValue,
} from '../../core/restore/snapshot.js';
import { partitionOf } from '../../core/ring/token.js';
import { recordOfSet, setOf } from '../../core/siblings/set-codec.js';
import { visibleValues } from '../../core/siblings/sibling-set.js';
import { decodeDataKey, encodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import { equalBytes } from '../../stdx/bytes.js';
import { forgottenAgeMs } from '../repair/forgotten-age.js';
import { damagedPart, framesOf, type BackupLogs, type BackupSegment } from './backup-log.js';
import { BackupOwners } from './backup-owners.js';
import { ExternalSort } from './external-sort.js';
import { KeyMerge } from './key-merge.js';
import {
  decodeKeyEvent,
  decodeSubject,
  decodeVote,
  encodeKeyEvent,
  type KeyEvent,
  type Subject,
} from './log-events.js';
import { LogReader } from './log-reader.js';
import { PartitionCut } from './partition-cut.js';
import { Spool, type Scratch } from './spool.js';

interface MergeOrder {
  readonly backup: BackupLogs;
  readonly namespaces: readonly Namespace[];
  /** An earlier moment to restore. The logs must hold its history; see `BackupHistory`. */
  readonly atMs?: number | undefined;
  /** Values that have expired by this time are left out. */
  readonly nowMs: number;
  readonly scratch: Scratch;
  readonly onProgress: OnProgress;
}

const UNREADABLE_KEYS_KEPT = 100;

/**
 * Merges the logs of a backup into the value of each key, in bounded memory. It verifies every
 * frame and value, so a restore finds damage before its first write.
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN, KV_IO_FAILED
 */
export async function mergeLogs(order: MergeOrder): Promise<Snapshot> {
  const sort = new ExternalSort(order.scratch);
  const readers = await readLogs(order, sort);
  const merge = new LogMerge(order, readers, new Spool(await order.scratch()));
  return {
    namespaces: await merge.run(sort),
    corrupt: order.backup.logs
      .map(({ name }, source) => ({ node: name, values: readers[source]!.corruptValues }))
      .filter(({ values }) => values > 0),
  };
}

async function readLogs(order: MergeOrder, sort: ExternalSort): Promise<readonly LogReader[]> {
  const { backup, atMs = Infinity, onProgress } = order;
  const namespaces = new Set(order.namespaces.map(({ id }) => id));
  const totalBytes = backup.logs
    .flatMap((log) => log.segments)
    .reduce((sum, one) => sum + one.bytes, 0);
  const readers = backup.logs.map((_, source) => new LogReader({ source, sort, namespaces, atMs }));
  let doneBytes = 0;
  for (const [source, { name, segments }] of backup.logs.entries())
    for (const segment of segments) {
      for await (const { frame, reader } of framesOf(name, segment)) {
        await readers[source]!.add(frame, reader);
        if (sort.isFull) await sort.spill();
        onProgress('reading', doneBytes + frame.end, totalBytes);
      }
      doneBytes += segment.bytes;
    }
  return readers;
}

/** The counts of a namespace, and the positions of its keys in the spool. */
interface Tally {
  readonly namespace: Namespace;
  readonly unreadableKeys: Uint8Array[];
  keys: number;
  sizeBytes: number;
  expired: number;
  unreadable: number;
  from: number;
  to: number;
}

/** The key or partition whose events are being merged. */
interface Group {
  readonly sortKey: Uint8Array;
  readonly subject: Subject;
  readonly tally: Tally;
  readonly merge: KeyMerge | PartitionCut;
}

class LogMerge {
  readonly #order: MergeOrder;
  readonly #readers: readonly LogReader[];
  readonly #spool: Spool;
  readonly #owners: BackupOwners;
  readonly #segments: readonly ReadonlyMap<number, BackupSegment>[];
  readonly #tallies = new Map<number, Tally>();
  /** The serial partitions of the current token. */
  readonly #cuts = new Map<string, PartitionCut>();

  constructor(order: MergeOrder, readers: readonly LogReader[], spool: Spool) {
    this.#order = order;
    this.#readers = readers;
    this.#spool = spool;
    this.#owners = new BackupOwners(order.backup);
    this.#segments = order.backup.logs.map(
      ({ segments }) => new Map(segments.map((one) => [one.number, one])),
    );
    const zeros = { keys: 0, sizeBytes: 0, expired: 0, unreadable: 0, from: 0, to: 0 };
    for (const namespace of order.namespaces)
      this.#tallies.set(namespace.id, { namespace, unreadableKeys: [], ...zeros });
  }

  async run(sort: ExternalSort): Promise<readonly NamespaceSnapshot[]> {
    let group: Group | undefined;
    let done = 0;
    for await (const page of sort.sorted()) {
      for (const { key, value } of page) {
        if (group === undefined || !equalBytes(group.sortKey, key)) {
          const subject = decodeSubject(key);
          if (group !== undefined) await this.#finish(group, subject);
          group = this.#begin(key, subject, group);
        }
        const { merge, subject, tally } = group;
        if (merge instanceof PartitionCut) {
          merge.add(decodeVote(value));
          continue;
        }
        const event = decodeKeyEvent(value);
        if (event.kind === 'hinted' && tally.namespace.mode === 'siblings')
          merge.addHintedSet(await this.#load(encodeDataKey(subject), event));
        else merge.add(event);
      }
      done += page.length;
      this.#order.onProgress('merging', done, sort.count);
    }
    if (group !== undefined) await this.#finish(group, undefined);
    return [...this.#tallies.values()].map(({ from, to, ...counts }) => ({
      read: () => this.#keys(from, to),
      ...counts,
    }));
  }

  #begin(sortKey: Uint8Array, subject: Subject, previous: Group | undefined): Group {
    const tally = this.#tallies.get(subject.namespace);
    assert(tally !== undefined, 'only the chosen namespaces are sorted');
    if (tally !== previous?.tally) tally.from = this.#spool.sizeBytes;
    const isSameToken = tally === previous?.tally && subject.token === previous.subject.token;
    if (!isSameToken && this.#cuts.size > 0) this.#cuts.clear();
    return { sortKey, subject, tally, merge: this.#mergeOf(subject, tally.namespace) };
  }

  #mergeOf(subject: Subject, namespace: Namespace): Group['merge'] {
    const { backup, atMs = backup.upToMs } = this.#order;
    const { settings } = backup.metadata;
    const { writers, voters, needed } = this.#owners.of(namespace, subject.token);
    const owners = writers.map((source) => ({
      source,
      watermarkMs: this.#readers[source]!.watermarkOf(subject),
      isComplete: voters.includes(source),
    }));
    const watermarkMs = owners.reduce((ms, owner) => Math.max(ms, owner.watermarkMs), 0);
    if (namespace.mode !== 'serial') {
      const staleHintMs = Math.max(watermarkMs, atMs - forgottenAgeMs(settings));
      return new KeyMerge({ owners, needed, staleHintMs, cut: undefined });
    }
    if (!subject.isVote) {
      const cut = this.#cuts.get(byteText(partitionOf(subject.key)));
      // A hint holds only one record of a transaction, and the votes hold all of them.
      return new KeyMerge({ owners, needed, staleHintMs: Infinity, cut });
    }
    const settledMs = atMs - settings.clockSkewMaxMs - LIMITS.clientTotalMs;
    const cut = new PartitionCut({ voters, settledMs, watermarkMs });
    this.#cuts.set(byteText(subject.key), cut);
    return cut;
  }

  async #finish({ subject, tally, merge }: Group, next: Subject | undefined): Promise<void> {
    if (merge instanceof KeyMerge) {
      const dataKey = encodeDataKey(subject);
      if (merge.isUnreadable()) {
        tally.unreadable += 1;
        if (tally.unreadable <= UNREADABLE_KEYS_KEPT)
          tally.unreadableKeys.push(subject.key.slice());
      } else if (tally.namespace.mode === 'siblings') await this.#keepSet(tally, dataKey, merge);
      else this.#keepWinner(tally, dataKey, merge);
    }
    if (this.#spool.isFull || next?.namespace !== subject.namespace) await this.#spool.flush();
    tally.to = this.#spool.sizeBytes;
  }

  #keepWinner(tally: Tally, dataKey: Uint8Array, merge: KeyMerge): void {
    const winner = merge.winner();
    if (winner === undefined || winner.head.tombstone) return;
    if ((winner.head.expiresAtMs ?? Infinity) <= this.#order.nowMs) tally.expired += 1;
    else this.#keep(tally, dataKey, winner.event);
  }

  async #keepSet(tally: Tally, dataKey: Uint8Array, merge: KeyMerge): Promise<void> {
    const set = await merge.union((event) => this.#load(dataKey, event));
    // Expired siblings stay, so that each sibling has the same index when a restore resumes.
    const values = visibleValues(set, 0);
    if (values.length === 0) return;
    if (values.every(({ expiresAtMs = Infinity }) => expiresAtMs <= this.#order.nowMs)) {
      tally.expired += 1;
      return;
    }
    const bytes = recordOfSet(dataKey, { clock: set.clock, values, receipts: [] }).encoded;
    const { length } = bytes;
    this.#keep(tally, dataKey, {
      source: 0,
      segment: 0,
      position: 0,
      kind: 'stored',
      length,
      bytes,
    });
  }

  #keep(tally: Tally, dataKey: Uint8Array, event: KeyEvent): void {
    tally.keys += 1;
    tally.sizeBytes += dataKey.length + event.length;
    this.#spool.add({ key: dataKey, value: encodeKeyEvent(event) });
  }

  async *#keys(from: number, to: number): AsyncGenerator<SnapshotKey, void, undefined> {
    for await (const block of this.#spool.blocks(from, to))
      for (const { key: dataKey, value } of block) {
        const { token, key } = decodeDataKey(dataKey);
        const event = decodeKeyEvent(value);
        const values = async (): Promise<readonly SnapshotValue[]> => {
          const record = await this.#load(dataKey, event);
          return isSetRecord(record) ? setOf(record).values : [record];
        };
        yield { token, key, sizeBytes: dataKey.length + event.length, values };
      }
  }

  async #load(dataKey: Uint8Array, event: KeyEvent): Promise<StoredRecord> {
    const { source, position, length, bytes } = event;
    const file = bytes.length < length ? this.#segments[source]!.get(event.segment) : undefined;
    const record = decodeRecord(
      dataKey,
      file === undefined ? bytes : await file.read(position, length),
    );
    if (typeof record === 'object') return record;
    if (file === undefined)
      throw new KvError(
        'KV_IO_FAILED',
        'a temporary file is damaged: choose another disk with --temp-dir',
      );
    throw damagedPart(
      this.#order.backup.logs[source]!.name,
      `${file.path} changed during the restore`,
    );
  }
}
