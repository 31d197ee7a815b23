import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import { FieldReader, FieldWriter, MalformedFields } from '../../core/serial/fields.js';
import {
  answerBytes,
  questionBytes,
  type PartitionPage,
  type PartitionRange,
  type PartitionState,
  type SerialAnswer,
  type SerialQuestion,
} from '../../core/serial/serial-messages.js';
import { DATA_KEY_HEADER } from '../../core/version/data-key.js';
import { BadFrame } from './bad-frame.js';
import { clientOpBytes, decodeClientFrame, writeClientOp } from './client-frame.js';
import { ProtoWriter } from './proto-writer.js';
import { decodeServerFrame, opResultBytes, writeOpResult } from './server-frame.js';

/** The position of a kind is its tag on the wire. See docs/internals/peer-protocol.md. */
const QUESTIONS = [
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
] as const;
const ANSWERS = [
  'state',
  'rejected',
  'accepted',
  'lacks',
  'done',
  'decision',
  'open',
  'entries',
  'result',
] as const;
/** Added to the tag of a question in a unanimous ballot. */
const UNANIMOUS = 0x80;
/** Ends the ids of a prepare that only deletes. An older node finds no receipt for it. */
const ONLY_DELETES = new Uint8Array(0);
const COPY = { none: 0, record: 1, version: 2 } as const;

/** Returns an upper bound on the length of `encodeQuestion`. */
export function serialQuestionBytes(question: SerialQuestion): number {
  return (
    questionBytes(question) + (question.kind === 'forward' ? clientOpBytes(question.request) : 0)
  );
}

/** Returns an upper bound on the length of `encodeAnswer`. */
export function serialAnswerBytes(answer: SerialAnswer): number {
  return answerBytes(answer) + (answer.kind === 'result' ? opResultBytes(answer.result) : 0);
}

/** Encodes a question into a shared buffer, which the caller must copy immediately. */
export function encodeQuestion(question: SerialQuestion): Uint8Array {
  const flag = 'isUnanimous' in question && question.isUnanimous === true ? UNANIMOUS : 0;
  return writeQuestion(
    new FieldWriter().u8(QUESTIONS.indexOf(question.kind) + flag),
    question,
  ).view();
}

function writeQuestion(fields: FieldWriter, question: SerialQuestion): FieldWriter {
  const bytes = (value: Uint8Array): FieldWriter => fields.bytes(value);
  switch (question.kind) {
    case 'inspect':
      fields.list(question.keys, bytes).u8(Number(question.wantsValues));
      return writeRange(fields, question.range);
    case 'prepare': {
      const ids = question.onlyDeletes === true ? [...question.ids, ONLY_DELETES] : question.ids;
      fields.version(question.ballot).list(question.keys, bytes).list(ids, bytes);
      return writeRange(fields, question.range);
    }
    case 'accept':
      return fields.version(question.ballot).proposal(question.proposal);
    case 'commit':
      fields.version(question.ballot).version(question.version).u8(Number(question.isNeeded));
      return fields.optional(question.proposal, (proposal) => fields.proposal(proposal));
    case 'fetch':
      return fields.version(question.version);
    case 'list-open':
      fields.list(question.runs, ({ from, to }) => fields.u32(from).u32(to));
      return fields.u48(question.fenceMs).optional(question.after, bytes);
    case 'list-heads':
    case 'list-receipts':
      return fields.u32(question.run.from).u32(question.run.to).optional(question.after, bytes);
    case 'adopt':
      return fields.entries(question.entries);
    case 'forward': {
      const frame = new ProtoWriter(clientOpBytes(question.request));
      writeClientOp(frame, { id: 1, remainingMs: 0, request: question.request });
      return fields.raw(frame.finish());
    }
  }
}

/** @throws BadFrame if the question is malformed */
export function decodeQuestion(bytes: Uint8Array): SerialQuestion {
  const question = decode(bytes, readQuestion);
  return bytes[0]! < UNANIMOUS ? question : Object.assign(question, { isUnanimous: true });
}

function readQuestion(fields: FieldReader): SerialQuestion {
  const bytes = (): Uint8Array => fields.bytes();
  const kind = QUESTIONS[fields.u8() % UNANIMOUS];
  if (kind === undefined) throw new MalformedFields('an unknown kind');
  switch (kind) {
    case 'inspect':
      return {
        kind,
        keys: fields.list(bytes),
        wantsValues: fields.u8() !== 0,
        range: readRange(fields),
      };
    case 'prepare': {
      const [ballot, keys, ids] = [fields.version(), fields.list(bytes), fields.list(bytes)];
      const range = readRange(fields);
      if (ids.at(-1)?.length !== 0) return { kind, ballot, keys, ids, range };
      return { kind, ballot, keys, ids: ids.slice(0, -1), onlyDeletes: true, range };
    }
    case 'accept':
      return { kind, ballot: fields.version(), proposal: fields.proposal() };
    case 'commit':
      return {
        kind,
        ballot: fields.version(),
        version: fields.version(),
        isNeeded: fields.u8() !== 0,
        proposal: fields.optional(() => fields.proposal()),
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
      return { kind, entries: fields.entries() };
    case 'forward':
      return { kind, request: only(decodeClientFrame(fields.raw()).ops).request };
  }
}

function writeRange(fields: FieldWriter, range: PartitionRange | undefined): FieldWriter {
  if (range === undefined) return fields;
  return fields.bytes(range.gte).bytes(range.lt).bytes(range.prefix).u8(Number(range.wantsValues));
}

function readRange(fields: FieldReader): PartitionRange | undefined {
  if (fields.isDone) return undefined;
  const [gte, lt, prefix] = [fields.bytes(), fields.bytes(), fields.bytes()];
  if (Math.min(gte.length, lt.length) < DATA_KEY_HEADER)
    throw new MalformedFields('an invalid range');
  return { gte, lt, prefix, wantsValues: fields.u8() !== 0 };
}

function readRun(fields: FieldReader): SlotRun {
  const run = { from: fields.u32(), to: fields.u32() };
  if (run.from >= run.to || run.to > SLOT_COUNT) throw new MalformedFields('invalid slots');
  return run;
}

/** Encodes an answer into a shared buffer, which the caller must copy immediately. */
export function encodeAnswer(answer: SerialAnswer): Uint8Array {
  return writeAnswer(new FieldWriter().u8(ANSWERS.indexOf(answer.kind)), answer).view();
}

function writeAnswer(fields: FieldWriter, answer: SerialAnswer): FieldWriter {
  switch (answer.kind) {
    case 'state':
      return writeState(fields, answer);
    case 'rejected':
      return fields.version(answer.ballot);
    case 'accepted':
      return fields.u48(answer.sequence);
    case 'lacks':
    case 'done':
      return fields;
    case 'decision':
      return fields.proposal(answer.proposal);
    case 'open':
      return fields.list(answer.partitions, (one) => fields.bytes(one)).u48(answer.lostBelowMs);
    case 'entries':
      return fields.entries(answer.entries).optional(answer.until, (key) => fields.bytes(key));
    case 'result': {
      const frame = new ProtoWriter(opResultBytes(answer.result));
      writeOpResult(frame, { id: 1, result: answer.result });
      return fields.raw(frame.finish());
    }
  }
}

function writeState(fields: FieldWriter, state: PartitionState): FieldWriter {
  fields.optional(state.head, ({ ballot, version }) => fields.version(ballot).version(version));
  fields.optional(state.open, ({ ballot, proposal }) => fields.version(ballot).proposal(proposal));
  fields.u48(state.watermarkMs).list(state.copies, (copy) => {
    if (copy === undefined) fields.u8(COPY.none);
    else if (copy instanceof Uint8Array) fields.u8(COPY.record).bytes(copy);
    else fields.u8(COPY.version).version(copy);
  });
  fields.receipts(state.receipts);
  if (state.page === undefined) return fields;
  return fields
    .list(state.page.copies, ({ dataKey, bytes, length }) =>
      fields.bytes(dataKey).bytes(bytes).u32(length),
    )
    .bytes(state.page.until);
}

/** @throws BadFrame if the answer is malformed */
export function decodeAnswer(bytes: Uint8Array): SerialAnswer {
  return decode(bytes, readAnswer);
}

function readAnswer(fields: FieldReader): SerialAnswer {
  const kind = ANSWERS[fields.u8()];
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
      return { kind };
    case 'decision':
      return { kind, proposal: fields.proposal() };
    case 'open':
      return { kind, partitions: fields.list(() => fields.bytes()), lostBelowMs: fields.u48() };
    case 'entries':
      return { kind, entries: fields.entries(), until: fields.optional(() => fields.bytes()) };
    case 'result':
      return { kind, result: only(decodeServerFrame(fields.raw()).results).result };
  }
}

function readState(fields: FieldReader): PartitionState {
  return {
    kind: 'state',
    head: fields.optional(() => ({ ballot: fields.version(), version: fields.version() })),
    open: fields.optional(() => ({ ballot: fields.version(), proposal: fields.proposal() })),
    watermarkMs: fields.u48(),
    copies: fields.list(() => {
      const tag = fields.u8();
      if (tag === COPY.none) return undefined;
      return tag === COPY.record ? fields.bytes() : fields.version();
    }),
    receipts: fields.receipts(),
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
