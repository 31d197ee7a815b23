import { KvError } from '../core/errors.js';
import { decodeHint, decodeHintKey } from '../core/hints/hint.js';
import type { ValuedRun } from '../core/repair/slot-map.js';
import {
  decodeHead,
  decodeOpen,
  decodeStateKey,
  STATE_KIND,
  STATE_PREFIX,
  type StateKey,
} from '../core/serial/state-format.js';
import { decodeDataKey, encodeDataKey, namespaceOfData } from '../core/version/data-key.js';
import { decodeRecord, RECORD_OVERHEAD, versionOfRecord } from '../core/version/record-codec.js';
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

interface LogReaderParts {
  readonly source: number;
  readonly sort: ExternalSort;
  readonly namespaces: ReadonlySet<number>;
  /** The namespaces whose large records are sorted too. */
  readonly inlined: ReadonlySet<number>;
  /** Later changes are left out. Infinity reads everything. */
  readonly atMs: number;
  readonly pieces: number;
}

/** What a run of segments says about one node's log as a whole. */
export interface LogNotes {
  readonly source: number;
  /**
   * The frame in which the clock ceiling passed `atMs`. Removals and watermarks have no version, so
   * they are ignored from here. That is slightly early, which only keeps a purged tombstone.
   */
  readonly passedAt?: Origin | undefined;
  /** The last purge watermarks before it, by namespace. Absent if no frame came before it. */
  readonly watermarks?: Readonly<Record<number, KindRuns>> | undefined;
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
  #watermarks: Record<number, KindRuns> | undefined;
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
      corruptValues: this.#corruptValues,
    };
  }

  /** Adds the next frame. @throws KvError */
  async add(frame: Frame, reader: SegmentReader, segment: SegmentName): Promise<void> {
    this.#segment = segment;
    if (frame.isFirst) this.#shared = new SharedValues();
    const entries = [...frameEntries(frame)];
    if (entries.some(({ operation }) => (ceilingOf(operation) ?? 0) > this.#parts.atMs))
      this.#passedAt ??= { segment: frame.segment, position: frame.position };
    if (frame.isFirst && this.#passedAt === undefined) this.#watermarks = {};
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
  }

  #setRaw(key: Uint8Array, value: Uint8Array): void {
    if (
      this.#passedAt !== undefined ||
      key[0] !== WATERMARKS.gte[0] ||
      key[1] !== WATERMARKS.gte[1]
    )
      return;
    const { namespace, kind } = readWatermarkKey(key);
    if (this.#parts.namespaces.has(namespace))
      ((this.#watermarks ??= {})[namespace] ??= {})[kind] = unsealRuns(key, value) ?? [];
  }

  #remove(key: Uint8Array, { segment, position }: Origin): void {
    const { source, namespaces } = this.#parts;
    const address = key[0] === STATE_PREFIX ? this.#voteKey(key) : undefined;
    if (address !== undefined) this.#emitVote(address, { segment, position, vote: undefined });
    if (!isDataKey(key) || !namespaces.has(namespaceOfData(key))) return;
    this.#emit(key, { source, segment, position, kind: 'removed', length: 0, bytes: NO_BYTES });
  }

  #put(logged: Logged): void {
    if (isDataKey(logged.key)) this.#putRecord(logged);
    else if (logged.key[0] === STATE_PREFIX) this.#putState(logged);
    else this.#putHint(logged);
  }

  #putRecord(logged: Logged): void {
    const { source, namespaces, atMs } = this.#parts;
    const { key, value, place } = logged;
    if (!namespaces.has(namespaceOfData(key)) || this.#copy(logged, logged, { kind: 'stored' }))
      return;
    const { segment, position, head } = place;
    // Only the head of a large value is protected by the frame's checksum.
    if (head !== undefined && versionOfRecord(head).ms > atMs) return;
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
    const address = this.#voteKey(logged.key);
    if (address === undefined) return;
    const { kind, namespace, token } = address;
    const open = kind === STATE_KIND.open ? decodeOpen(logged.key, logged.value) : undefined;
    const vote =
      kind === STATE_KIND.head
        ? decodeHead(logged.key, logged.value)
        : open && { ballot: open.ballot, version: open.proposal.version };
    const { segment, position } = logged.place;
    if (vote === undefined) this.#corruptValues += 1;
    else if (vote.version.ms <= this.#parts.atMs)
      this.#emitVote(address, { segment, position, vote });
    for (const { key, value } of open?.proposal.records ?? []) {
      const record = { key: encodeDataKey({ namespace, token, key }), value };
      this.#copy(logged, record, { kind: 'proposed', version: open?.proposal.version });
    }
  }

  /** Decodes the key of a head or an open proposal in a chosen namespace. */
  #voteKey(key: Uint8Array): StateKey | undefined {
    const address = decodeStateKey(key);
    const isVote = address?.kind === STATE_KIND.head || address?.kind === STATE_KIND.open;
    return isVote && this.#parts.namespaces.has(address.namespace) ? address : undefined;
  }

  #emitVote(address: StateKey, event: Omit<VoteEvent, 'source' | 'kind'>): void {
    const { sort, source, pieces } = this.#parts;
    const { namespace, token, partition } = address;
    const kind = address.kind === STATE_KIND.head ? 'head' : 'open';
    sort.add({
      key: encodeSubject({ namespace, token, key: partition }, true, pieces),
      value: encodeVoteEvent({ source, kind, ...event }),
    });
  }

  /** Emits a record, which is a view of `within` if it is large. Returns whether it is intact. */
  #copy(
    within: Logged,
    { key, value }: Pick<Logged, 'key' | 'value'>,
    { kind, version }: Pick<KeyEvent, 'kind' | 'version'>,
  ): boolean {
    const { source, atMs } = this.#parts;
    const record = decodeRecord(key, value);
    if (record === 'unknown-format')
      throw new KvError(
        'KV_FORMAT_UNKNOWN',
        'the backup has records from a newer version of kv: restore it with that version',
      );
    if (record === 'corrupt') this.#corruptValues += 1;
    else if (record.version.ms <= atMs) {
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
    const key = encodeSubject(decodeDataKey(dataKey), false, this.#parts.pieces);
    this.#parts.sort.add({ key, value: encodeKeyEvent(event) });
  }
}
