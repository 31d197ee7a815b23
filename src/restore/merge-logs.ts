import type {
  KeyCounts,
  Piece,
  Snapshot,
  SnapshotKey,
  SnapshotValue,
} from '../core/backup/snapshot.js';
import { badUsage, type KvError } from '../core/errors.js';
import { FieldReader, FieldWriter } from '../core/fields.js';
import { LIMITS } from '../core/limits.js';
import type { Namespace } from '../core/metadata/cluster-metadata.js';
import { partitionText } from '../core/quote-bytes.js';
import { forgottenAgeAt } from '../core/repair/forgotten-age.js';
import { SlotMap } from '../core/repair/slot-map.js';
import { partitionOf, slotOf } from '../core/ring/token.js';
import { recordOfSet, setOf } from '../core/siblings/set-codec.js';
import { visibleValues } from '../core/siblings/sibling-set.js';
import { decodeDataKey, encodeDataKey } from '../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../core/version/record-codec.js';
import type { StoredRecord } from '../core/version/record.js';
import { assert } from '../stdx/assert.js';
import { byteText } from '../stdx/byte-text.js';
import { compareBytes, equalBytes, fromHex } from '../stdx/bytes.js';
import { formatDuration } from '../stdx/duration.js';
import type { Item } from '../stdx/sort/item-format.js';
import { plainValue, type Origin } from '../store/api/format.js';
import { damagedPart, type BackupLogs } from './backup-log.js';
import { BackupOwners } from './backup-owners.js';
import { ExternalSort } from './external-sort.js';
import { KeyMerge } from './key-merge.js';
import { LastVotes } from './last-votes.js';
import {
  decodeKeyEvent,
  decodeSubject,
  decodeVoteEvent,
  encodeKeyEvent,
  firstTokenOf,
  type KeyEvent,
  type Subject,
  type VoteEvent,
} from './log-events.js';
import type { LogCut } from './log-reader.js';
import { PartitionCut, type LoggedVote } from './partition-cut.js';
import { cutOf, eventsFile, sortLogs, type ReadParts, type SortedLogs } from './sort-logs.js';
import { openSection, pagesOf, SectionWriter } from './spool.js';
import { VoteHistory } from './vote-history.js';
import { damagedWork } from './work-folder.js';

interface MergeOptions extends ReadParts {
  /** Values that have expired by this time are left out. */
  readonly nowMs: number;
}

/** What the merge has found in a namespace. */
interface Tally extends Record<keyof KeyCounts, number> {
  /** The first few, in hex. */
  readonly unreadableKeys: string[];
  /** The numbers of the selector's flags that some key matches. */
  readonly matched: Record<number, true>;
}

const UNREADABLE_KEYS_KEPT = 100;
const NO_KEY = new Uint8Array(0);
const WRITE_ORDER_BYTES = 12;
const WINDOW = { bytes: 32 * 1024 * 1024, keys: 8192 };

/**
 * Merges the logs of a backup into the value of each key, in bounded memory. Each worker sorts a
 * part of the segments, and then merges a part of the ring from what all have sorted. It resolves
 * when every frame and value is verified, so a restore finds damage before its first write.
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN, KV_IO_FAILED
 */
export async function mergeLogs(parts: MergeOptions): Promise<Snapshot> {
  const options = { ...parts, namespaces: parts.namespaces.toSorted((a, b) => a.id - b.id) };
  const { backup, namespaces, pieces, folder, runner } = options;
  const sorted = await sortLogs(options);
  const merge = new LogMerge(options, sorted);
  const results = await runner.runOwnTasks({
    name: 'merge',
    tasks: pieces,
    run: (at) => merge.run(at),
  });
  const own = sumOf(results, namespaces);
  const whole = sumOf(await runner.exchange('merge', own), namespaces);
  for (const task of runner.tasksOfJob(pieces)) await folder.remove(eventsFile(task));
  const before = (index: number, count: 'keys' | 'sizeBytes'): number =>
    results
      .slice(0, runner.tasksOfWorker(pieces).indexOf(index))
      .flat()
      .reduce((sum, tally) => sum + tally[count], 0);
  const pieceOf = (index: number): Piece => ({
    index,
    fromToken: firstTokenOf(index, pieces),
    toToken: firstTokenOf(index + 1, pieces),
    keysBefore: before(index, 'keys'),
    bytesBefore: before(index, 'sizeBytes'),
  });
  const total = (size: 'count' | 'bytes'): number =>
    backup.logs.reduce((sum, log) => sum + log[size], 0);
  const isUnmatched = (flag: number): boolean => whole.every(({ matched }) => !matched[flag]);
  return {
    unmatched: options.selector?.flags.filter((_, flag) => isUnmatched(flag)) ?? [],
    files: { nodes: backup.logs.length, segments: total('count'), bytes: total('bytes') },
    namespaces: namespaces.map((namespace, at) => ({
      namespace,
      own: own[at]!,
      whole: whole[at]!,
      unreadableKeys: whole[at]!.unreadableKeys.flatMap((hex) => fromHex(hex) ?? []),
      read: ({ index }) => keysOf(options, index, at),
      ids: ({ index }) => idsOf(options, index, at),
    })),
    corrupt: sorted.notes
      .map(({ source, corruptValues: values }) => ({ node: backup.logs[source]!.name, values }))
      .filter(({ values }) => values > 0),
    eachPiece: (name, run) =>
      runner.runOwnTasks({ name, tasks: pieces, run: (at) => run(pieceOf(at)) }),
    forget: (name, { index }) =>
      backup.isStreamed ? runner.forgetAll(name, pieces) : runner.forget(name, index),
    streamed: backup.isStreamed
      ? { read: ({ index }) => writesOf(options, index), meet: (name) => runner.exchange(name, 0) }
      : undefined,
  };
}

/** Adds up lists that have one tally for each namespace. */
function sumOf(lists: readonly (readonly Tally[])[], namespaces: readonly Namespace[]): Tally[] {
  return namespaces.map((_, at) => {
    const tallies = lists.map((list) => list[at]!);
    const sum = (count: keyof KeyCounts): number =>
      tallies.reduce((total, tally) => total + tally[count], 0);
    return {
      keys: sum('keys'),
      sizeBytes: sum('sizeBytes'),
      expired: sum('expired'),
      unreadable: sum('unreadable'),
      unreadableKeys: tallies.flatMap((one) => one.unreadableKeys).slice(0, UNREADABLE_KEYS_KEPT),
      matched: Object.fromEntries(tallies.flatMap((one) => Object.entries(one.matched))),
    };
  });
}

/** Names the file of a piece's winning records, with one section for each namespace. */
function keysFile(piece: number): string {
  return `keys-${piece}`;
}

/** Names the file of a piece's ids, with the same sections. */
function idsFile(piece: number): string {
  return `ids-${piece}`;
}

/** Names the file with the same records of a streamed backup, by the task that writes them. */
function writesFile(piece: number): string {
  return `writes-${piece}`;
}

/** Gives all large records of a segment to one task, in their order. Small ones stay in their piece. */
function writeOrderOf(
  { backup, pieces }: MergeOptions,
  piece: number,
  event: KeyEvent,
): FieldWriter {
  const { source = 0, segment = 0, position = 0 } = event.file ? event : {};
  const task = event.file ? segment + Math.floor((source * pieces) / backup.logs.length) : piece;
  return new FieldWriter()
    .u16(task % pieces)
    .u16(source)
    .u32(segment)
    .u32(position);
}

/** Merges one section of every task's file. */
async function gather(
  { folder, pieces }: MergeOptions,
  fileOf: (task: number) => string,
  section: number,
): Promise<ExternalSort> {
  const sort = new ExternalSort(folder.scratch);
  for (let task = 0; task < pieces; task++) {
    const run = await openSection(folder, fileOf(task), { section, sections: pieces });
    if (run !== undefined) await sort.addRun(run);
  }
  return sort;
}

/** The key, id or partition whose events are being merged. */
interface Group {
  readonly sortKey: Uint8Array;
  readonly subject: Subject;
  /** The index of its namespace. */
  readonly section: number;
  readonly merge: KeyMerge | PartitionMerge;
}

interface PartitionMerge {
  readonly add: (event: VoteEvent) => void;
  /** @throws KvError */
  readonly end: () => void;
}

class LogMerge {
  readonly #options: MergeOptions;
  readonly #events: number;
  readonly #cut: LogCut;
  readonly #owners: BackupOwners;
  readonly #sections: ReadonlyMap<number, number>;
  /** By the index of the log. */
  readonly #passedAt = new Map<number, Origin | undefined>();
  readonly #watermarks = new Map<number, ReadonlyMap<number, SlotMap>>();
  /** The serial partitions of the current token. */
  readonly #cuts = new Map<string, PartitionCut>();

  constructor(options: MergeOptions, { events, notes }: SortedLogs) {
    this.#options = options;
    this.#events = events;
    this.#cut = cutOf(options);
    this.#owners = new BackupOwners(options.backup);
    this.#sections = new Map(options.namespaces.map(({ id }, section) => [id, section]));
    for (const { source, passedAt, watermarks, lastWatermarks } of notes) {
      this.#passedAt.set(source, passedAt);
      const maps = options.namespaces.map(({ id }) => {
        const runs = (this.#cut.namespaces.has(id) ? watermarks : lastWatermarks)?.[id];
        const map = new SlotMap(runs?.deleted);
        for (const run of runs?.expired ?? []) map.raise(run, run.value);
        return [id, map] as const;
      });
      this.#watermarks.set(source, new Map(maps));
    }
  }

  /** Merges one piece into its file. */
  async run(piece: number): Promise<readonly Tally[]> {
    const { namespaces, pieces, folder, runner, onProgress } = this.#options;
    const tasks = runner.tasksOfWorker(pieces);
    const total = (tasks.length * this.#events) / pieces;
    let done = (tasks.indexOf(piece) * this.#events) / pieces;
    const sort = await gather(this.#options, eventsFile, piece);
    const writes = this.#options.backup.isStreamed ? new ExternalSort(folder.scratch) : undefined;
    const tallies = sumOf([], namespaces);
    const file = new SectionWriter(await folder.create(keysFile(piece)), namespaces.length);
    const ids = new SectionWriter(await folder.create(idsFile(piece)), namespaces.length);
    const finish = async (ended: Group): Promise<void> => {
      if (ended.subject.kind === 'id') {
        await this.#keepId(ended, ids);
        return;
      }
      const kept = await this.#finish(ended, tallies[ended.section]!);
      if (kept === undefined) return;
      if (file.needsFlush(ended.section)) await file.flush(ended.section);
      const key = encodeDataKey(ended.subject);
      const tally = tallies[ended.section]!;
      tally.keys += 1;
      tally.sizeBytes += key.length + kept.length;
      file.add({ key, value: encodeKeyEvent(kept) });
      if (writes === undefined) return;
      const order = writeOrderOf(this.#options, piece, kept).raw(key).copy();
      writes.add({ key: order, value: encodeKeyEvent(kept) });
      if (writes.isFull) await writes.spill();
    };
    let group: Group | undefined;
    for await (const page of sort.sorted()) {
      for (const { key, value } of page) {
        if (group === undefined || !equalBytes(group.sortKey, key)) {
          if (group !== undefined) await finish(group);
          group = this.#begin(key, group);
        }
        const { merge, subject, section } = group;
        if (!(merge instanceof KeyMerge)) {
          merge.add(decodeVoteEvent(value));
          continue;
        }
        const event = decodeKeyEvent(value);
        if (event.kind === 'hinted' && namespaces[section]!.mode === 'siblings')
          merge.addHintedSet(await load(this.#options.backup, encodeDataKey(subject), event));
        else if (event.kind !== 'removed' || !this.#isLate(subject, event)) merge.add(event);
      }
      done += page.length;
      onProgress('merging', done, Math.max(done, total, 1));
    }
    if (group !== undefined) await finish(group);
    await file.commit();
    await ids.commit();
    await writes?.writeSections(await folder.create(writesFile(piece)), pieces);
    return tallies;
  }

  async #keepId({ section, merge }: Group, file: SectionWriter): Promise<void> {
    assert(merge instanceof KeyMerge, 'an id is merged like a key');
    merge.end();
    const kept = this.#winnerOf(merge);
    if (typeof kept !== 'object') return;
    if (file.needsFlush(section)) await file.flush(section);
    file.add({ key: NO_KEY, value: encodeKeyEvent(kept) });
  }

  /** Whether a removal came after the moment to restore. */
  #isLate({ namespace }: Subject, { source, segment, position }: KeyEvent | VoteEvent): boolean {
    const passed = this.#cut.namespaces.has(namespace) ? this.#passedAt.get(source) : undefined;
    return passed !== undefined && (segment - passed.segment || position - passed.position) >= 0;
  }

  #begin(sortKey: Uint8Array, previous: Group | undefined): Group {
    const subject = decodeSubject(sortKey);
    const section = this.#sections.get(subject.namespace);
    assert(section !== undefined, 'only the chosen namespaces are sorted');
    const isSameToken = section === previous?.section && subject.token === previous.subject.token;
    if (!isSameToken && this.#cuts.size > 0) this.#cuts.clear();
    const merge = this.#mergeOf(subject, this.#options.namespaces[section]!);
    return { sortKey, subject, section, merge };
  }

  #mergeOf(subject: Subject, namespace: Namespace): Group['merge'] {
    const { backup, atMs = backup.upToMs, crossesPlan = false } = this.#options;
    const { settings } = backup.metadata;
    const { writers, voters, needed } = this.#owners.of(namespace, subject.token);
    // Repair does not compare receipts, so no watermark says that an owner had one.
    const watermarks = subject.kind === 'id' ? undefined : this.#watermarks;
    const watermarkOf = (source: number): number =>
      watermarks?.get(source)?.get(namespace.id)?.at(slotOf(subject.token)) ?? 0;
    const formerWatermarkOf = crossesPlan ? watermarkOf : undefined;
    const owners = writers.map((source) => ({
      source,
      watermarkMs: watermarkOf(source),
      isComplete: voters.includes(source),
    }));
    const watermarkMs = owners.reduce((ms, owner) => Math.max(ms, owner.watermarkMs), 0);
    if (namespace.mode !== 'serial') {
      const staleHintMs = Math.max(watermarkMs, atMs - forgottenAgeAt(settings, atMs));
      return new KeyMerge({ owners, needed, staleHintMs, cut: undefined, formerWatermarkOf });
    }
    if (subject.kind !== 'partition') {
      const { kind, key } = subject;
      const partition = kind === 'id' ? new FieldReader(key).bytes() : partitionOf(key);
      // Across a plan the voters are unknown. The committed records are enough, because the
      // backup has settled every proposal from before its own time.
      const cut = crossesPlan ? undefined : this.#cuts.get(byteText(partition));
      // A hint holds only one record of a transaction, and the votes hold all of them.
      return new KeyMerge({ owners, needed, staleHintMs: Infinity, cut, formerWatermarkOf });
    }
    return this.#votesOf(subject, namespace, watermarkMs);
  }

  #votesOf(subject: Subject, namespace: Namespace, watermarkMs: number): PartitionMerge {
    const { backup, atMs = backup.upToMs, crossesPlan = false } = this.#options;
    const { writers, voters } = this.#owners.of(namespace, subject.token);
    // A node that does not own the partition may keep votes that its owners have taken back.
    const counts = ({ source }: VoteEvent): boolean => writers.includes(source);
    if (this.#cut.votes === 'check') {
      const last = new LastVotes({ atMs: this.#cut.atMs, watermarkMs, voters: voters.length });
      return {
        add: (event) => {
          if (crossesPlan || counts(event)) last.add(event);
        },
        end: () => {
          const ms = last.unfinishedMs();
          if (ms !== undefined)
            throw unfinishedAt(partitionText(namespace.name, subject.key), this.#cut.atMs - ms);
        },
      };
    }
    const settledMs = atMs - backup.metadata.settings.clockSkewMaxMs - LIMITS.clientTotalMs;
    const cut = new PartitionCut({ voters, settledMs, watermarkMs });
    const votes = new VoteHistory<LoggedVote>(settledMs);
    this.#cuts.set(byteText(subject.key), cut);
    return {
      add: (event) => {
        const { source, kind, vote } = event;
        if (counts(event) && (vote !== undefined || !this.#isLate(subject, event)))
          votes.add(source, kind, vote && { source, ...vote });
      },
      end: () => {
        for (const vote of votes.standing()) cut.add(vote);
      },
    };
  }

  /** Returns the record to restore, or counts why there is none. */
  async #finish({ subject, section, merge }: Group, tally: Tally): Promise<KeyEvent | undefined> {
    merge.end();
    if (!(merge instanceof KeyMerge)) return undefined;
    if (merge.isUnreadable()) {
      tally.unreadable += 1;
      if (tally.unreadable <= UNREADABLE_KEYS_KEPT) tally.unreadableKeys.push(subject.key.toHex());
      this.#noteMatches(subject, tally);
      return undefined;
    }
    const kept =
      this.#options.namespaces[section]!.mode === 'siblings'
        ? await this.#unionOf(encodeDataKey(subject), merge)
        : this.#winnerOf(merge);
    // An expired key counts too, so that time does not turn a resumed restore into a refusal.
    if (kept !== undefined) this.#noteMatches(subject, tally);
    if (kept !== 'expired') return kept;
    tally.expired += 1;
    return undefined;
  }

  #noteMatches({ key }: Subject, { matched }: Tally): void {
    for (const flag of this.#options.selector?.flagsOf(key) ?? []) matched[flag] = true;
  }

  #winnerOf(merge: KeyMerge): KeyEvent | 'expired' | undefined {
    const winner = merge.winner();
    if (winner === undefined || winner.head.tombstone) return undefined;
    return (winner.head.expiresAtMs ?? Infinity) <= this.#options.nowMs ? 'expired' : winner.event;
  }

  async #unionOf(dataKey: Uint8Array, merge: KeyMerge): Promise<KeyEvent | 'expired' | undefined> {
    const { backup, nowMs } = this.#options;
    const set = await merge.union((event) => load(backup, dataKey, event));
    // Expired siblings stay, so that each sibling has the same index when a restore resumes.
    const values = visibleValues(set, 0);
    if (values.length === 0) return undefined;
    if (values.every(({ expiresAtMs = Infinity }) => expiresAtMs <= nowMs)) return 'expired';
    const bytes = recordOfSet(dataKey, { clock: set.clock, values, receipts: [] }).encoded;
    return { source: 0, segment: 0, position: 0, kind: 'stored', length: bytes.length, bytes };
  }
}

function unfinishedAt(partition: string, ageMs: number): KvError {
  return badUsage(
    `--at: the backups do not show how a transaction in ${partition} ended: choose a moment at least ${formatDuration(Math.ceil((ageMs + 1) / 1000) * 1000)} earlier, or a backup's own time`,
  );
}

async function* idsOf(
  { backup, namespaces, folder }: MergeOptions,
  piece: number,
  section: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  const run = await openSection(folder, idsFile(piece), { section, sections: namespaces.length });
  if (run === undefined) return;
  for await (const page of pagesOf([run]))
    for (const { value } of page) yield (await load(backup, NO_KEY, decodeKeyEvent(value))).value;
}

async function* keysOf(
  { backup, namespaces, folder }: MergeOptions,
  piece: number,
  section: number,
): AsyncGenerator<SnapshotKey, void, undefined> {
  const run = await openSection(folder, keysFile(piece), { section, sections: namespaces.length });
  if (run === undefined) return;
  for await (const page of pagesOf([run])) for (const item of page) yield keyOf(backup, item);
}

/** Reads in the order of the logs, and sorts each window, so that neighbours share their replicas. */
async function* writesOf(options: MergeOptions, task: number): AsyncGenerator<SnapshotKey, void> {
  const window: SnapshotKey[] = [];
  let sizeBytes = 0;
  for await (const page of (await gather(options, writesFile, task)).sorted())
    for (const { key, value } of page) {
      const fields = new FieldReader(key.subarray(WRITE_ORDER_BYTES));
      const one = keyOf(options.backup, { key: fields.raw(), value });
      const values = await one.values();
      window.push(Object.assign(one, { values: async () => values }));
      sizeBytes += one.sizeBytes;
      if (sizeBytes < WINDOW.bytes && window.length < WINDOW.keys) continue;
      yield* window.splice(0).sort(inScanOrder);
      sizeBytes = 0;
    }
  yield* window.sort(inScanOrder);
}

function inScanOrder(a: SnapshotKey, b: SnapshotKey): number {
  return a.namespaceId - b.namespaceId || a.token - b.token || compareBytes(a.key, b.key);
}

function keyOf(backup: BackupLogs, { key: dataKey, value }: Item): SnapshotKey {
  const { namespace: namespaceId, token, key } = decodeDataKey(dataKey);
  const event = decodeKeyEvent(value);
  const values = async (): Promise<readonly SnapshotValue[]> => {
    const record = await load(backup, dataKey, event);
    return isSetRecord(record) ? setOf(record).values : [record];
  };
  return { namespaceId, token, key, sizeBytes: dataKey.length + event.length, values };
}

async function load(
  { logs }: BackupLogs,
  dataKey: Uint8Array,
  { source, segment: number, position, length, savedBytes = 0, bytes, file }: KeyEvent,
): Promise<StoredRecord> {
  const log = logs[source]!;
  const segment = file && { number, seed: file.seed, bytes: file.bytes };
  const read = segment && (await log.read(segment, position, length - savedBytes));
  const record = decodeRecord(dataKey, read ? plainValue(dataKey, read, { savedBytes }) : bytes);
  if (typeof record === 'object') return record;
  if (segment === undefined) throw damagedWork();
  throw damagedPart(log.name, `${log.pathOf(segment)} changed during the restore`);
}
