import type { KeySelector } from '../core/backup/key-selection.js';
import { encodeRestoredId } from '../core/backup/restored-id.js';
import { KvError } from '../core/errors.js';
import { FieldWriter } from '../core/fields.js';
import { decodeHint, decodeHintKey } from '../core/hints/hint.js';
import type { ValuedRun } from '../core/repair/slot-map.js';
import { unfinishedMsOf } from '../core/serial/lock-table.js';
import type { Receipt } from '../core/serial/receipt.js';
import {
  decodeHead,
  decodeOpen,
  decodeReceipt,
  decodeStateKey,
  generatedIdMs,
  STATE_KIND,
  STATE_PREFIX,
  stateKey,
  type StateKey,
} from '../core/serial/state-format.js';
import { decodeDataKey, encodeDataKey, namespaceOfData } from '../core/version/data-key.js';
import {
  decodeRecord,
  makeRecord,
  RECORD_OVERHEAD,
  versionOfRecord,
} from '../core/version/record-codec.js';
import type { Version } from '../core/version/version.js';
import { equalBytes } from '../stdx/bytes.js';
import {
  CEILING_KEY,
  FRAME_HEADER,
  frameEntries,
  headOf,
  isDataKey,
  isShared,
  readWatermarkKey,
  type TombstoneKind,
  plainValue,
  unsealRuns,
  unsealU48,
  WATERMARKS,
  type Frame,
  type FrameOperation,
  type Origin,
  type Place,
  type SegmentReader,
} from '../store/api/format.js';
import type { SegmentName } from './backup-log.js';
import type { ExternalSort } from './external-sort.js';
import {
  encodeKeyEvent,
  encodeSubject,
  encodeVoteEvent,
  type KeyEvent,
  type VoteEvent,
} from './log-events.js';
import { SharedValues } from './shared-values.js';

/** Larger records are not sorted. They are read from the backup again if they win. */
const INLINE_BYTES = 512;
const NO_BYTES = new Uint8Array(0);

/** Which changes a restore leaves out, because they came after its moment. */
export interface LogCut {
  /** Infinity reads everything. */
  readonly atMs: number;
  /** The other namespaces are read to the end. */
  readonly namespaces: ReadonlySet<number>;
  /**
   * What the votes of a serial partition are needed for: to `choose` its last decision in a backup
   * without `cutMs`, or to `check` that an earlier moment is whole.
   */
  readonly votes: 'choose' | 'check' | 'none';
}

interface LogReaderParts {
  readonly source: number;
  readonly sort: ExternalSort;
  readonly namespaces: ReadonlySet<number>;
  /** The namespaces whose large records are sorted too. */
  readonly inlined: ReadonlySet<number>;
  readonly selector?: KeySelector | undefined;
  readonly cut: LogCut;
  readonly pieces: number;
}

/** What a run of segments says about one node's log as a whole. */
export interface LogNotes {
  readonly source: number;
  /**
   * The frame in which the clock ceiling passed the cut. Removals and watermarks have no version, so
   * they are ignored from here. That is slightly early, which only keeps a purged tombstone.
   */
  readonly passedAt?: Origin | undefined;
  /** The last purge watermarks before it, by namespace. Absent if no frame came before it. */
  readonly watermarks?: Readonly<Record<number, KindRuns>> | undefined;
  /** Those at the end of the run, for the namespaces that are not cut. */
  readonly lastWatermarks?: LogNotes['watermarks'];
  readonly corruptValues: number;
}

type KindRuns = Partial<Record<TombstoneKind, readonly ValuedRun[]>>;

/** Joins the notes of two runs of one log. Each segment's first frame repeats the watermarks. */
export function joinNotes(earlier: LogNotes, later: LogNotes): LogNotes {
  const { source, passedAt, watermarks } = earlier;
  return {
    source,
    passedAt: passedAt ?? later.passedAt,
    watermarks: passedAt === undefined ? (later.watermarks ?? watermarks) : watermarks,
    lastWatermarks: later.lastWatermarks ?? earlier.lastWatermarks,
    corruptValues: earlier.corruptValues + later.corruptValues,
  };
}

/** A value in the log. */
interface Logged {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly place: Place;
}

/** Returns the clock ceiling that an operation stores. It is a few seconds ahead of the time. */
export function ceilingOf(operation: FrameOperation): number | undefined {
  if (operation.kind !== 'put-raw' || !equalBytes(operation.key, CEILING_KEY)) return undefined;
  return unsealU48(CEILING_KEY, operation.value);
}

/** Verifies a run of one node's segments, and turns it into events for the sort. */
export class LogReader {
  readonly #parts: LogReaderParts;
  #watermarks: LogNotes['watermarks'];
  #lastWatermarks: LogNotes['watermarks'];
  #passedAt: Origin | undefined;
  #corruptValues = 0;
  #shared = new SharedValues();
  #segment: SegmentName | undefined;

  constructor(parts: LogReaderParts) {
    this.#parts = parts;
  }

  notes(): LogNotes {
    return {
      source: this.#parts.source,
      passedAt: this.#passedAt,
      watermarks: this.#watermarks,
      lastWatermarks: this.#lastWatermarks,
      corruptValues: this.#corruptValues,
    };
  }

  /** Adds the next frame. @throws KvError */
  async add(frame: Frame, reader: SegmentReader, segment: SegmentName): Promise<void> {
    this.#segment = segment;
    if (frame.isFirst) this.#shared = new SharedValues();
    const entries = [...frameEntries(frame)];
    if (entries.some(({ operation }) => (ceilingOf(operation) ?? 0) > this.#parts.cut.atMs))
      this.#passedAt ??= { segment: frame.segment, position: frame.position };
    if (frame.isFirst) this.#lastWatermarks = {};
    const bodyAt = frame.position + FRAME_HEADER + frame.directory.length;
    const body = await reader.bytes(bodyAt, frame.end - bodyAt);
    let position = bodyAt;
    for (const { operation, place } of entries) {
      if (operation.kind === 'put' && place !== undefined) {
        const { key } = operation;
        const value = isShared(frame, place)
          ? this.#shared.valueOf(key, place)
          : body.subarray(position - bodyAt, (position += place.length) - bodyAt);
        this.#shared.put(key, place, value);
        this.#put({ key, value: plainValue(key, value, place), place });
      } else if (operation.kind === 'remove') {
        this.#shared.remove(operation.key);
        this.#remove(operation.key, { segment: frame.segment, position });
      } else if (operation.kind === 'carried') this.#remove(operation.key, operation.origin);
      else if (operation.kind === 'put-raw') this.#setRaw(operation.key, operation.value);
      else if (operation.kind === 'remove-raw') this.#setRaw(operation.key, NO_BYTES);
    }
    if (this.#passedAt === undefined) this.#watermarks = this.#lastWatermarks;
  }

  #setRaw(key: Uint8Array, value: Uint8Array): void {
    if (key[0] !== WATERMARKS.gte[0] || key[1] !== WATERMARKS.gte[1]) return;
    const { namespace, kind } = readWatermarkKey(key);
    if (!this.#parts.namespaces.has(namespace)) return;
    const runs = { ...this.#lastWatermarks?.[namespace], [kind]: unsealRuns(key, value) ?? [] };
    this.#lastWatermarks = { ...this.#lastWatermarks, [namespace]: runs };
  }

  /** Whether a version comes after the cut. */
  isLate(namespace: number, { ms }: Version): boolean {
    const { atMs, namespaces } = this.#parts.cut;
    return ms > atMs && namespaces.has(namespace);
  }

  #remove(key: Uint8Array, { segment, position }: Origin): void {
    const { source, namespaces } = this.#parts;
    const address = key[0] === STATE_PREFIX ? this.#stateKey(key) : undefined;
    const removed = {
      source,
      segment,
      position,
      kind: 'removed',
      length: 0,
      bytes: NO_BYTES,
    } as const;
    if (address?.kind === STATE_KIND.receipt) this.#emitId(address, removed);
    else if (address !== undefined) this.#emitVote(address, { segment, position, vote: undefined });
    else if (isDataKey(key) && namespaces.has(namespaceOfData(key))) this.#emit(key, removed);
  }

  #put(logged: Logged): void {
    if (isDataKey(logged.key)) this.#putRecord(logged);
    else if (logged.key[0] === STATE_PREFIX) this.#putState(logged);
    else this.#putHint(logged);
  }

  #putRecord(logged: Logged): void {
    const { source, namespaces } = this.#parts;
    const { key, value, place } = logged;
    if (!namespaces.has(namespaceOfData(key)) || this.#copy(logged, logged, { kind: 'stored' }))
      return;
    const { segment, position, head } = place;
    // Only the head of a large value is protected by the frame's checksum.
    if (head !== undefined && this.isLate(namespaceOfData(key), versionOfRecord(head))) return;
    const start = head ?? value;
    const version = start.length < RECORD_OVERHEAD.plain ? undefined : versionOfRecord(start);
    this.#emit(key, {
      source,
      segment,
      position,
      kind: 'corrupt',
      length: 0,
      bytes: NO_BYTES,
      version,
    });
  }

  #putHint(logged: Logged): void {
    const { namespace, token } = decodeHintKey(logged.key);
    if (!this.#parts.namespaces.has(namespace)) return;
    const hint = decodeHint(logged.key, logged.value);
    if (hint === undefined) {
      this.#corruptValues += 1;
      return;
    }
    const key = encodeDataKey({ namespace, token, key: hint.key });
    this.#copy(logged, { key, value: hint.record }, { kind: 'hinted' });
  }

  #putState(logged: Logged): void {
    const address = this.#stateKey(logged.key);
    if (address === undefined) return;
    if (address.kind !== STATE_KIND.receipt) {
      this.#putVote(address, logged);
      return;
    }
    const receipt = decodeReceipt(logged.key, logged.value);
    if (receipt === undefined) this.#corruptValues += 1;
    else this.#putId(address, receipt, { place: logged.place });
  }

  #putVote(address: StateKey, logged: Logged): void {
    const { kind, namespace, token } = address;
    const { place } = logged;
    const { votes } = this.#parts.cut;
    const head = kind === STATE_KIND.head ? decodeHead(logged.key, logged.value) : undefined;
    const open = kind === STATE_KIND.open ? decodeOpen(logged.key, logged.value) : undefined;
    const found = open === undefined ? head : { ballot: open.ballot, ...open.proposal };
    if (found === undefined) this.#corruptValues += 1;
    if (found === undefined || votes === 'none') return;
    const { ballot, version, lockTable } = found;
    if (votes === 'choose' && this.isLate(namespace, version)) return;
    const vote = { ballot, version, unfinishedMs: unfinishedMsOf(lockTable, open && version) };
    this.#emitVote(address, { segment: place.segment, position: place.position, vote });
    if (votes === 'check' || open === undefined) return;
    for (const { key, value } of open.proposal.records) {
      const record = { key: encodeDataKey({ namespace, token, key }), value };
      this.#copy(logged, record, { kind: 'proposed', version });
    }
    for (const receipt of open.proposal.receipts)
      if (generatedIdMs(stateKey(STATE_KIND.receipt, address, receipt.id)) === undefined)
        this.#putId(address, receipt, { place, proposal: version });
  }

  /** Emits a receipt as a record with its version and expiry, so that it is merged like a key. */
  #putId(
    address: StateKey,
    receipt: Receipt,
    { place, proposal }: { readonly place: Place; readonly proposal?: Version },
  ): void {
    const { id, version, untilMs: expiresAtMs } = receipt;
    // The mark of a corrupt receipt has no version.
    if (version.ms === 0 || this.isLate(address.namespace, version)) return;
    const value = encodeRestoredId({ partition: address.partition, receipt });
    const { encoded } = makeRecord(NO_BYTES, { version, tombstone: false, expiresAtMs, value });
    this.#emitId(
      { ...address, id },
      {
        source: this.#parts.source,
        segment: place.segment,
        position: place.position,
        kind: proposal === undefined ? 'stored' : 'proposed',
        length: encoded.length,
        bytes: encoded,
        version: proposal,
      },
    );
  }

  /** Decodes the key of a head, an open proposal or a user's receipt in a chosen namespace. */
  #stateKey(key: Uint8Array): StateKey | undefined {
    const address = decodeStateKey(key);
    if (address === undefined || address.kind === STATE_KIND.pending) return undefined;
    const isNeeded = address.kind !== STATE_KIND.receipt || generatedIdMs(key) === undefined;
    return isNeeded && this.#parts.namespaces.has(address.namespace) ? address : undefined;
  }

  #emitId({ namespace, token, partition, id }: StateKey, event: KeyEvent): void {
    const subject = { namespace, token, key: new FieldWriter().bytes(partition).raw(id).copy() };
    const key = encodeSubject(subject, 'id', this.#parts.pieces);
    this.#parts.sort.add({ key, value: encodeKeyEvent(event) });
  }

  #emitVote(address: StateKey, event: Omit<VoteEvent, 'source' | 'kind'>): void {
    const { sort, source, cut, pieces } = this.#parts;
    if (cut.votes === 'none') return;
    const { namespace, token, partition } = address;
    const kind = address.kind === STATE_KIND.head ? 'head' : 'open';
    sort.add({
      key: encodeSubject({ namespace, token, key: partition }, 'partition', pieces),
      value: encodeVoteEvent({ source, kind, ...event }),
    });
  }

  /** Emits a record, which is a view of `within` if it is large. Returns whether it is intact. */
  #copy(
    within: Logged,
    { key, value }: Pick<Logged, 'key' | 'value'>,
    { kind, version }: Pick<KeyEvent, 'kind' | 'version'>,
  ): boolean {
    const { source } = this.#parts;
    const record = decodeRecord(key, value);
    if (record === 'unknown-format')
      throw new KvError(
        'KV_FORMAT_UNKNOWN',
        'the backup has records from a newer version of kv: restore it with that version',
      );
    if (record === 'corrupt') this.#corruptValues += 1;
    else if (!this.isLate(namespaceOfData(key), record.version)) {
      const { length } = value;
      const isLarge = length > INLINE_BYTES && !this.#parts.inlined.has(namespaceOfData(key));
      const { segment, savedBytes } = within.place;
      const position =
        within.place.position + (isLarge ? value.byteOffset - within.value.byteOffset : 0);
      const bytes = isLarge ? headOf(value) : value;
      const file = isLarge ? this.#segment : undefined;
      this.#emit(key, {
        source,
        segment,
        position,
        kind,
        length,
        savedBytes,
        bytes,
        version,
        file,
      });
    }
    return record !== 'corrupt';
  }

  #emit(dataKey: Uint8Array, event: KeyEvent): void {
    const subject = decodeDataKey(dataKey);
    if (this.#parts.selector?.selects(subject.key) === false) return;
    const key = encodeSubject(subject, 'key', this.#parts.pieces);
    this.#parts.sort.add({ key, value: encodeKeyEvent(event) });
  }
}
