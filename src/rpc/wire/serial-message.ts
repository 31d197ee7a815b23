import { FieldReader, FieldWriter, MalformedFields } from '../../core/fields.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import {
  readEntries,
  readReceipts,
  writeEntries,
  writeReceipts,
} from '../../core/serial/entry-fields.js';
import { readProposal, writeProposal } from '../../core/serial/proposal-fields.js';
import {
  replyBodyBytes,
  requestBodyBytes,
  type Amendment,
  type OfferBasis,
  type PartitionPage,
  type PartitionRange,
  type PartitionState,
  type SerialReplyBody,
  type SerialRequestBody,
} from '../../core/serial/serial-messages.js';
import { DATA_KEY_HEADER } from '../../core/version/data-key.js';
import { BadFrame } from './bad-frame.js';
import { clientOpBytes, decodeClientFrame, writeClientOp } from './client-frame.js';
import { ProtoWriter } from './proto-writer.js';
import { decodeServerFrame, opResultBytes, writeOpResult } from './server-frame.js';
import {
  readRecordsQuery,
  readRecordsReply,
  readSnapshotStep,
  writeRecordsQuery,
  writeRecordsReply,
  writeSnapshotStep,
} from './snapshot-message.js';
import { readStep, readStepResult, writeStep, writeStepResult } from './step-message.js';

/** The position of a kind is its tag on the wire. See docs/internals/peer-protocol.md. */
const REQUEST_KINDS = [
  'inspect',
  'prepare',
  'accept',
  'commit',
  'fetch',
  'list-open',
  'list-heads',
  'list-receipts',
  'adopt',
  'forward',
  'offer',
  'decide',
  'commits',
  'step',
  'snapshot',
  'records',
  'amend',
] as const;
const REPLY_KINDS = [
  'state',
  'rejected',
  'accepted',
  'lacks',
  'done',
  'decision',
  'open',
  'entries',
  'result',
  'differs',
  'committed',
  'stepped',
  'clocks',
  'records',
] as const;
/** Added to the tag of a request in a unanimous ballot. */
const UNANIMOUS = 0x80;
/** The position of a ballot's use, times `USE_UNIT`, is added to the tag too. */
const USES = [undefined, 'write', 'delete', 'finish'] as const;
const USE_UNIT = 0x20;
/** Added to the flag of a state's head, if a lock table follows. */
const WITH_LOCK_TABLE = 2;
/** Ends the ids of a prepare that only deletes. */
const ONLY_DELETES = new Uint8Array(0);
const COPY = { none: 0, record: 1, version: 2 } as const;

/** Returns an upper bound on the length of `encodeRequestBody`. */
export function maxRequestBodyBytes(body: SerialRequestBody): number {
  return requestBodyBytes(body) + (body.kind === 'forward' ? clientOpBytes(body.request) : 0);
}

/** Returns an upper bound on the length of `encodeReplyBody`. */
export function maxReplyBodyBytes(body: SerialReplyBody): number {
  return replyBodyBytes(body) + (body.kind === 'result' ? opResultBytes(body.result) : 0);
}

/** Encodes a request into a shared buffer, which the caller must copy immediately. */
export function encodeRequestBody(body: SerialRequestBody): Uint8Array {
  const flag = 'isUnanimous' in body && body.isUnanimous === true ? UNANIMOUS : 0;
  const use = 'use' in body ? USE_UNIT * USES.indexOf(body.use) : 0;
  return writeRequestBody(
    new FieldWriter().u8(REQUEST_KINDS.indexOf(body.kind) + flag + use),
    body,
  ).view();
}

function writeRequestBody(fields: FieldWriter, body: SerialRequestBody): FieldWriter {
  const bytes = (value: Uint8Array): FieldWriter => fields.bytes(value);
  switch (body.kind) {
    case 'inspect':
      fields.list(body.keys, bytes).u8(Number(body.wantsValues));
      return writeRange(fields, body.range);
    case 'prepare': {
      const ids = body.onlyDeletes === true ? [...body.ids, ONLY_DELETES] : body.ids;
      fields.version(body.ballot).list(body.keys, bytes).list(ids, bytes);
      return writeRange(fields, body.range);
    }
    case 'accept':
    case 'decide':
      return writeProposal(fields.version(body.ballot), body.proposal);
    case 'offer':
      return writeProposal(writeBasis(fields, body.basis).version(body.ballot), body.proposal);
    case 'amend':
      return writeStep(fields.version(body.version), body.step);
    case 'commits':
      return fields.list(body.commits, ({ partition, ballot, version }) =>
        fields.bytes(partition).version(ballot).version(version),
      );
    case 'commit':
      fields.version(body.ballot).version(body.version).u8(Number(body.isNeeded));
      return fields.optional(body.proposal, (proposal) => writeProposal(fields, proposal));
    case 'fetch':
      return fields.version(body.version);
    case 'list-open':
      fields.list(body.runs, ({ from, to }) => fields.u32(from).u32(to));
      return fields.u48(body.fenceMs).optional(body.after, bytes);
    case 'list-heads':
    case 'list-receipts':
      return fields.u32(body.run.from).u32(body.run.to).optional(body.after, bytes);
    case 'adopt':
      return writeEntries(fields, body.entries);
    case 'step':
      return writeStep(fields, body.step);
    case 'snapshot':
      return writeSnapshotStep(fields, body);
    case 'records':
      return writeRecordsQuery(fields, body);
    case 'forward': {
      const frame = new ProtoWriter(clientOpBytes(body.request));
      writeClientOp(frame, { id: 1, remainingMs: 0, request: body.request });
      return fields.raw(frame.finish());
    }
  }
}

/** @throws BadFrame if the request is malformed */
export function decodeRequestBody(bytes: Uint8Array): SerialRequestBody {
  const body = decode(bytes, readRequestBody);
  const use = USES[Math.floor((bytes[0]! % UNANIMOUS) / USE_UNIT)];
  if (use !== undefined) Object.assign(body, { use });
  return bytes[0]! < UNANIMOUS ? body : Object.assign(body, { isUnanimous: true });
}

function readRequestBody(fields: FieldReader): SerialRequestBody {
  const bytes = (): Uint8Array => fields.bytes();
  const kind = REQUEST_KINDS[fields.u8() % USE_UNIT];
  if (kind === undefined) throw new MalformedFields('an unknown kind');
  switch (kind) {
    case 'inspect':
      return {
        kind,
        keys: fields.list(bytes),
        wantsValues: fields.u8() !== 0,
        range: readRange(fields),
      };
    case 'prepare':
      return readPrepare(fields);
    case 'accept':
    case 'decide':
      return { kind, ballot: fields.version(), proposal: readProposal(fields) };
    case 'offer':
      return {
        kind,
        basis: readBasis(fields),
        ballot: fields.version(),
        proposal: readProposal(fields),
      };
    case 'amend':
      return { kind, version: fields.version(), step: readEndingStep(fields) };
    case 'commits':
      return {
        kind,
        commits: fields.list(() => ({
          partition: fields.bytes(),
          ballot: fields.version(),
          version: fields.version(),
        })),
      };
    case 'commit':
      return {
        kind,
        ballot: fields.version(),
        version: fields.version(),
        isNeeded: fields.u8() !== 0,
        proposal: fields.optional(() => readProposal(fields)),
      };
    case 'fetch':
      return { kind, version: fields.version() };
    case 'list-open':
      return {
        kind,
        runs: fields.list(() => readRun(fields)),
        fenceMs: fields.u48(),
        after: fields.optional(bytes),
      };
    case 'list-heads':
    case 'list-receipts':
      return { kind, run: readRun(fields), after: fields.optional(bytes) };
    case 'adopt':
      return { kind, entries: readEntries(fields) };
    case 'step':
      return { kind, step: readStep(fields) };
    case 'snapshot':
      return readSnapshotStep(fields);
    case 'records':
      return readRecordsQuery(fields);
    case 'forward':
      return { kind, request: only(decodeClientFrame(fields.raw()).ops).request };
  }
}

function readEndingStep(fields: FieldReader): Amendment['step'] {
  const step = readStep(fields);
  if (step.kind === 'resolve' || step.kind === 'forget') return step;
  throw new MalformedFields('a step that amends nothing');
}

function readPrepare(fields: FieldReader): SerialRequestBody {
  const bytes = (): Uint8Array => fields.bytes();
  const ballot = fields.version();
  const keys = fields.list(bytes);
  const ids = fields.list(bytes);
  const range = readRange(fields);
  if (ids.at(-1)?.length !== 0) return { kind: 'prepare', ballot, keys, ids, range };
  return { kind: 'prepare', ballot, keys, ids: ids.slice(0, -1), onlyDeletes: true, range };
}

function writeBasis(fields: FieldWriter, basis: OfferBasis): FieldWriter {
  const bytes = (value: Uint8Array): FieldWriter => fields.bytes(value);
  fields.optional(basis.vote, ({ ballot, version }) => fields.version(ballot).version(version));
  fields.u8(Number(basis.isCommitted)).u48(basis.watermarkMs).list(basis.keys, bytes);
  fields.list(basis.versions, (version) => fields.optional(version, (one) => fields.version(one)));
  return fields.list(basis.ids, bytes).u48(basis.idsUntilMs).u8(Number(basis.onlyDeletes));
}

function readBasis(fields: FieldReader): OfferBasis {
  const bytes = (): Uint8Array => fields.bytes();
  return {
    vote: fields.optional(() => ({ ballot: fields.version(), version: fields.version() })),
    isCommitted: fields.u8() !== 0,
    watermarkMs: fields.u48(),
    keys: fields.list(bytes),
    versions: fields.list(() => fields.optional(() => fields.version())),
    ids: fields.list(bytes),
    idsUntilMs: fields.u48(),
    onlyDeletes: fields.u8() !== 0,
  };
}

const RANGE_FLAGS = { values: 1, reverse: 2, omits: 4 };

function writeRange(fields: FieldWriter, range: PartitionRange | undefined): FieldWriter {
  if (range === undefined) return fields;
  const flags =
    (range.wantsValues ? RANGE_FLAGS.values : 0) |
    (range.reverse === true ? RANGE_FLAGS.reverse : 0) |
    (range.liveAtMs === undefined ? 0 : RANGE_FLAGS.omits);
  fields.bytes(range.gte).bytes(range.lt).bytes(range.prefix).u8(flags);
  // Release 0.10.0 ignores the rest, and sends all records.
  if (range.liveAtMs === undefined) return fields;
  fields.u48(range.liveAtMs).u32(range.limit ?? 0);
  return fields.list(range.keys ?? [], (key) => fields.bytes(key));
}

function readRange(fields: FieldReader): PartitionRange | undefined {
  if (fields.isDone) return undefined;
  const gte = fields.bytes();
  const lt = fields.bytes();
  const prefix = fields.bytes();
  if (Math.min(gte.length, lt.length) < DATA_KEY_HEADER)
    throw new MalformedFields('an invalid range');
  const flags = fields.u8();
  const reverse = (flags & RANGE_FLAGS.reverse) === 0 ? undefined : true;
  const range = { gte, lt, prefix, reverse, wantsValues: (flags & RANGE_FLAGS.values) !== 0 };
  if ((flags & RANGE_FLAGS.omits) === 0) return range;
  const liveAtMs = fields.u48();
  const limit = fields.u32() || undefined;
  const keys = fields.list(() => fields.bytes());
  if (keys.some(({ length }) => length < DATA_KEY_HEADER))
    throw new MalformedFields('an invalid key');
  return { ...range, liveAtMs, limit, keys: keys.length === 0 ? undefined : keys };
}

function readRun(fields: FieldReader): SlotRun {
  const run = { from: fields.u32(), to: fields.u32() };
  if (run.from >= run.to || run.to > SLOT_COUNT) throw new MalformedFields('invalid slots');
  return run;
}

/** Encodes a reply into a shared buffer, which the caller must copy immediately. */
export function encodeReplyBody(body: SerialReplyBody): Uint8Array {
  return writeReplyBody(new FieldWriter().u8(REPLY_KINDS.indexOf(body.kind)), body).view();
}

function writeReplyBody(fields: FieldWriter, body: SerialReplyBody): FieldWriter {
  switch (body.kind) {
    case 'state':
      return writeState(fields, body);
    case 'rejected':
      return fields.version(body.ballot);
    case 'accepted':
      return fields.u48(body.sequence);
    case 'lacks':
    case 'done':
    case 'differs':
      return fields;
    case 'committed':
      return fields.list(body.missed, (at) => fields.u16(at));
    case 'decision':
      return writeProposal(fields, body.proposal);
    case 'open':
      return fields.list(body.partitions, (one) => fields.bytes(one)).u48(body.lostBelowMs);
    case 'entries':
      return writeEntries(fields, body.entries).optional(body.until, (key) => fields.bytes(key));
    case 'stepped':
      return writeStepResult(fields, body.result);
    case 'clocks':
      return fields.u48(body.versionMs).u48(body.timeMs);
    case 'records':
      return writeRecordsReply(fields, body);
    case 'result': {
      const frame = new ProtoWriter(opResultBytes(body.result));
      writeOpResult(frame, { id: 1, result: body.result });
      return fields.raw(frame.finish());
    }
  }
}

function writeState(fields: FieldWriter, state: PartitionState): FieldWriter {
  const { head, lockTable } = state;
  fields.u8((head ? 1 : 0) + (lockTable ? WITH_LOCK_TABLE : 0));
  if (head !== undefined) fields.version(head.ballot).version(head.version);
  if (lockTable !== undefined) fields.bytes(lockTable);
  fields.optional(state.open, ({ ballot, proposal }) =>
    writeProposal(fields.version(ballot), proposal),
  );
  fields.u48(state.watermarkMs).list(state.copies, (copy) => {
    if (copy === undefined) fields.u8(COPY.none);
    else if (copy instanceof Uint8Array) fields.u8(COPY.record).bytes(copy);
    else fields.u8(COPY.version).version(copy);
  });
  writeReceipts(fields, state.receipts);
  if (state.page === undefined) return fields;
  const { copies, until, omitted } = state.page;
  fields.list(copies, ({ dataKey, bytes, length }) =>
    fields.bytes(dataKey).bytes(bytes).u32(length),
  );
  return omitted === undefined ? fields.bytes(until) : fields.bytes(until).version(omitted);
}

/** @throws BadFrame if the reply is malformed */
export function decodeReplyBody(bytes: Uint8Array): SerialReplyBody {
  return decode(bytes, readReplyBody);
}

function readReplyBody(fields: FieldReader): SerialReplyBody {
  const kind = REPLY_KINDS[fields.u8()];
  if (kind === undefined) throw new MalformedFields('an unknown kind');
  switch (kind) {
    case 'state':
      return readState(fields);
    case 'rejected':
      return { kind, ballot: fields.version() };
    case 'accepted':
      return { kind, sequence: fields.u48() };
    case 'lacks':
    case 'done':
    case 'differs':
      return { kind };
    case 'committed':
      return { kind, missed: fields.list(() => fields.u16()) };
    case 'decision':
      return { kind, proposal: readProposal(fields) };
    case 'open':
      return { kind, partitions: fields.list(() => fields.bytes()), lostBelowMs: fields.u48() };
    case 'entries':
      return { kind, entries: readEntries(fields), until: fields.optional(() => fields.bytes()) };
    case 'stepped':
      return { kind, result: readStepResult(fields) };
    case 'clocks':
      return { kind, versionMs: fields.u48(), timeMs: fields.u48() };
    case 'records':
      return readRecordsReply(fields);
    case 'result':
      return { kind, result: only(decodeServerFrame(fields.raw()).results).result };
  }
}

function readState(fields: FieldReader): PartitionState {
  const flags = fields.u8();
  return {
    kind: 'state',
    head: flags % 2 === 0 ? undefined : { ballot: fields.version(), version: fields.version() },
    lockTable: flags < WITH_LOCK_TABLE ? undefined : fields.bytes(),
    open: fields.optional(() => ({ ballot: fields.version(), proposal: readProposal(fields) })),
    watermarkMs: fields.u48(),
    copies: fields.list(() => {
      const tag = fields.u8();
      if (tag === COPY.none) return undefined;
      return tag === COPY.record ? fields.bytes() : fields.version();
    }),
    receipts: readReceipts(fields),
    page: fields.isDone ? undefined : readPage(fields),
  };
}

function readPage(fields: FieldReader): PartitionPage {
  return {
    copies: fields.list(() => ({
      dataKey: fields.bytes(),
      bytes: fields.bytes(),
      length: fields.u32(),
    })),
    until: fields.bytes(),
    omitted: fields.isDone ? undefined : fields.version(),
  };
}

function only<T>(items: readonly T[]): T {
  if (items.length !== 1) throw new MalformedFields(`${items.length} forwarded operations`);
  return items[0]!;
}

function decode<T>(bytes: Uint8Array, read: (fields: FieldReader) => T): T {
  try {
    return read(new FieldReader(bytes));
  } catch (error) {
    if (error instanceof MalformedFields)
      throw new BadFrame(`a serial message with ${error.message}`);
    throw error;
  }
}
