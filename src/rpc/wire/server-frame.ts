import type { DirectReply } from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import { resultValueBytes, type ClientResult } from '../../core/operations.js';
import type { Version } from '../../core/version/version.js';
import { SerialResult, Siblings, Trace } from '../../generated/kv/v1/kv.js';
import { keepShapes } from '../../stdx/keep-shapes.js';
import { BadFrame, generated } from './bad-frame.js';
import { readChunk, type Chunk } from './chunk.js';
import { SESSION_CHUNK_FIELD } from './client-frame.js';
import { readDirectReply, writeDirectReply } from './direct-message.js';
import { decodeError, encodeError } from './error-message.js';
import {
  decodeSnapshot,
  encodeSnapshot,
  KEY_ERROR_LENGTH,
  serialToMessage,
  siblingsToMessage,
  withSerial,
  withSiblings,
} from './mode-message.js';
import { ProtoReader } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';
import { traceFromMessage } from './trace-message.js';

/** The result of one session operation. */
export interface OpResult {
  readonly id: number;
  readonly result: ClientResult | KvError;
}

/** A decoded server message. */
export interface ServerFrame {
  readonly results: readonly OpResult[];
  readonly chunk: Chunk | undefined;
  /** A router asks for further operations on a new connection. */
  readonly leave?: true;
  /** Like `leave`, but the client dials only when it has an operation to send. */
  readonly idle?: true;
}

/** The field numbers of a ServerFrame. */
const FRAME = { result: 1, chunk: SESSION_CHUNK_FIELD, leave: 3, idle: 4 } as const;
/** The field numbers of an OpResult. */
const RESULT = {
  id: 1,
  kind: 2,
  found: 3,
  value: 4,
  version: 5,
  expiresAtMs: 6,
  coordinator: 7,
  tookMs: 8,
  acks: 9,
  warnings: 10,
  trace: 11,
  error: 12,
  context: 13,
  siblings: 14,
  serial: 15,
  etag: 16,
  notModified: 17,
  ageMs: 18,
  lifeMs: 19,
  overwrittenBy: 20,
  isHot: 21,
  snapshot: 22,
  warningCodes: 23,
  direct: 24,
} as const;

/** A ServerFrame that has only `leave`. */
export const LEAVE_FRAME = Buffer.from([FRAME.leave << 3, 1]);
/** A ServerFrame that has only `idle`. */
export const IDLE_FRAME = Buffer.from([FRAME.idle << 3, 1]);

const READ = 1;
const WRITTEN = 2;
const FAILED = 3;

/** Maximum size of the fixed fields plus a few replica names. */
const FIXED_BYTES = 256;
/**
 * Size estimate for an error or trace, which are rare and long. The writer grows if it is too low.
 */
const RARE_BYTES = 4096;
/** Maximum size of a sum, or of a sibling or snapshot entry without its value. */
const PART_BYTES = 40;

/** Estimates the bytes that `writeOpResult` appends. */
export function opResultBytes(result: ClientResult | KvError): number {
  if (result instanceof KvError) return RARE_BYTES;
  const rare = result.trace === undefined ? 0 : RARE_BYTES;
  const parts =
    (result.kind === 'read' ? (result.siblings ?? result.snapshot?.entries) : result.sums)
      ?.length ?? 0;
  const payload = (resultValueBytes(result) ?? 0) + (result.context?.length ?? 0);
  const failed =
    result.kind === 'read' ? result.snapshot?.entries.filter(({ error }) => error) : undefined;
  return (
    FIXED_BYTES + rare + PART_BYTES * parts + payload + 4 * KEY_ERROR_LENGTH * (failed?.length ?? 0)
  );
}

/** Appends the result to a ServerFrame. */
export function writeOpResult(writer: ProtoWriter, { id, result }: OpResult): void {
  const start = writer.begin(FRAME.result);
  writer.uint(RESULT.id, id);
  if (result instanceof KvError) {
    writer.uint(RESULT.kind, FAILED);
    writer.bytesAlways(RESULT.error, encodeError(result));
  } else {
    writeResult(writer, result);
  }
  writer.end(start);
}

function writeResult(writer: ProtoWriter, result: ClientResult): void {
  if (result.kind === 'read') {
    writer.uint(RESULT.kind, READ);
    writer.bool(RESULT.found, result.found);
    if (result.value !== undefined) writer.bytesAlways(RESULT.value, result.value);
    if (result.version !== undefined) writer.version(RESULT.version, result.version);
    if (result.expiresAtMs !== undefined) writer.uintAlways(RESULT.expiresAtMs, result.expiresAtMs);
    const siblings = siblingsToMessage(result);
    if (siblings !== undefined)
      writer.bytesAlways(RESULT.siblings, Siblings.encode(siblings).finish());
    if (result.snapshot !== undefined)
      writer.bytesAlways(RESULT.snapshot, encodeSnapshot(result.snapshot));
    if (result.etag !== undefined) {
      writer.bytes(RESULT.etag, result.etag);
      writer.bool(RESULT.notModified, result.notModified === true);
      writer.uint(RESULT.ageMs, result.ageMs ?? 0);
      if (result.lifeMs !== undefined) writer.uintAlways(RESULT.lifeMs, result.lifeMs);
    }
  } else {
    writer.uint(RESULT.kind, WRITTEN);
    writer.version(RESULT.version, result.version);
    for (const name of result.acks) writer.stringAlways(RESULT.acks, name);
    for (const warning of result.warnings) writer.stringAlways(RESULT.warnings, warning);
    if (result.warningCodes)
      for (const code of result.warningCodes) writer.stringAlways(RESULT.warningCodes, code);
    const serial = serialToMessage(result);
    if (serial !== undefined)
      writer.bytesAlways(RESULT.serial, SerialResult.encode(serial).finish());
    if (result.overwrittenBy !== undefined)
      writer.version(RESULT.overwrittenBy, result.overwrittenBy);
  }
  if (result.context !== undefined) writer.bytesAlways(RESULT.context, result.context);
  writer.bool(RESULT.isHot, result.isHot === true);
  if (result.direct !== undefined) writeDirectReply(writer, RESULT.direct, result.direct);
  writer.string(RESULT.coordinator, result.coordinator);
  writer.double(RESULT.tookMs, result.tookMs);
  if (result.trace !== undefined)
    writer.bytesAlways(RESULT.trace, Trace.encode(result.trace).finish());
}

/** Decodes a ServerFrame. @throws BadFrame if it is malformed */
export function decodeServerFrame(bytes: Uint8Array): ServerFrame {
  const fields = new ProtoReader(bytes).frame(noFrameFields(), readFrameField);
  const { results = [], chunk, leave, idle } = fields;
  if (idle) return { results, chunk, idle };
  return leave ? { results, chunk, leave } : { results, chunk };
}

type FrameFields = ReturnType<typeof noFrameFields>;

function noFrameFields() {
  return {
    results: undefined as OpResult[] | undefined,
    chunk: undefined as Chunk | undefined,
    leave: false,
    idle: false,
  };
}

function readFrameField(reader: ProtoReader, field: number, frame: FrameFields): void {
  if (field === FRAME.result) frame.results = appended(frame.results, readResult(reader));
  else if (field === FRAME.chunk) frame.chunk = readChunk(reader);
  else if (field === FRAME.leave) frame.leave = reader.bool();
  else if (field === FRAME.idle) frame.idle = reader.bool();
}

/** Many frames have one result, and the first `push` to an empty array would reserve room for 17. */
function appended<T>(list: T[] | undefined, item: T): T[] {
  if (list === undefined) return [item];
  list.push(item);
  return list;
}

/** The raw fields of an OpResult. Its kind determines which apply. */
type ResultFields = ReturnType<typeof noResultFields>;

function noResultFields() {
  return {
    id: 0,
    kind: 0,
    found: false,
    value: undefined as Uint8Array | undefined,
    version: undefined as Version | undefined,
    expiresAtMs: undefined as number | undefined,
    coordinator: '',
    tookMs: 0,
    acks: undefined as string[] | undefined,
    warnings: undefined as string[] | undefined,
    warningCodes: undefined as string[] | undefined,
    trace: undefined as Uint8Array | undefined,
    error: undefined as Uint8Array | undefined,
    context: undefined as Uint8Array | undefined,
    siblings: undefined as Uint8Array | undefined,
    serial: undefined as Uint8Array | undefined,
    snapshot: undefined as Uint8Array | undefined,
    etag: undefined as Uint8Array | undefined,
    notModified: false,
    ageMs: 0,
    lifeMs: undefined as number | undefined,
    overwrittenBy: undefined as Version | undefined,
    isHot: false,
    direct: undefined as DirectReply | undefined,
  };
}

// A result with warnings is built by a spread, so no literal keeps its shape.
const SAMPLE_VERSION = { ms: NaN, logical: 0, writerHi: NaN, writerLo: NaN };
const SAMPLE = { kind: WRITTEN, version: SAMPLE_VERSION, tookMs: NaN, warningCodes: [] };
keepShapes(resultOf({ ...noResultFields(), ...SAMPLE }));

function readResult(reader: ProtoReader): OpResult {
  const fields = reader.message(noResultFields(), readResultField);
  return {
    id: fields.id,
    result: withFlightFields(withModeFields(resultOf(fields), fields), fields),
  };
}

function readResultField(reader: ProtoReader, field: number, fields: ResultFields): void {
  if (field === RESULT.id) fields.id = reader.uint();
  else if (field === RESULT.kind) fields.kind = reader.uint();
  else if (field === RESULT.found) fields.found = reader.bool();
  else if (field === RESULT.value) fields.value = reader.keptBytes();
  else if (field === RESULT.version) fields.version = reader.version();
  else if (field === RESULT.expiresAtMs) fields.expiresAtMs = reader.uint();
  else if (field === RESULT.coordinator) fields.coordinator = reader.string();
  else if (field === RESULT.tookMs) fields.tookMs = reader.double();
  else if (field === RESULT.acks) (fields.acks ??= []).push(reader.string());
  else if (field === RESULT.warnings) (fields.warnings ??= []).push(reader.string());
  else if (field === RESULT.trace) fields.trace = reader.bytes();
  else if (field === RESULT.error) fields.error = reader.bytes();
  else if (field === RESULT.context) fields.context = reader.keptBytes();
  else if (field === RESULT.siblings) fields.siblings = reader.bytes();
  else if (field === RESULT.serial) fields.serial = reader.bytes();
  else if (field === RESULT.etag) fields.etag = reader.keptBytes();
  else if (field === RESULT.notModified) fields.notModified = reader.bool();
  else if (field === RESULT.ageMs) fields.ageMs = reader.uint();
  else if (field === RESULT.lifeMs) fields.lifeMs = reader.uint();
  else if (field === RESULT.overwrittenBy) fields.overwrittenBy = reader.version();
  else if (field === RESULT.isHot) fields.isHot = reader.bool();
  else if (field === RESULT.snapshot) fields.snapshot = reader.bytes();
  else if (field === RESULT.warningCodes) (fields.warningCodes ??= []).push(reader.string());
  else if (field === RESULT.direct) fields.direct = readDirectReply(reader);
}

function resultOf(fields: ResultFields): ClientResult | KvError {
  const { version, coordinator, tookMs, direct } = fields;
  const trace = fields.trace === undefined ? undefined : generated(fields.trace, decodeTrace);
  switch (fields.kind) {
    case READ: {
      const { found, value, expiresAtMs } = fields;
      const kind = 'read';
      if (direct !== undefined)
        return { kind, found, value, version, expiresAtMs, coordinator, tookMs, trace, direct };
      const read = {
        kind,
        found,
        value,
        version,
        expiresAtMs,
        coordinator,
        tookMs,
        trace,
      } as const;
      if (fields.etag === undefined) return read;
      const { etag, notModified, ageMs, lifeMs } = fields;
      return { etag, notModified, ageMs, lifeMs, ...read };
    }
    case WRITTEN: {
      const { acks = [], warnings = [], warningCodes } = fields;
      if (version === undefined) throw new BadFrame('a write result without a version');
      const kind = 'written';
      if (direct !== undefined)
        return { kind, version, acks, coordinator, tookMs, warnings, trace, direct };
      const written = { kind, version, acks, coordinator, tookMs, warnings, trace } as const;
      return warningCodes === undefined ? written : { warningCodes, ...written };
    }
    case FAILED:
      if (fields.error === undefined) throw new BadFrame('a failed result without an error');
      return generated(fields.error, decodeError);
    default:
      throw new BadFrame(`a result of unknown kind ${fields.kind}`);
  }
}

/** Adds the fields of the `serial` and `siblings` modes. An `lww` result is returned as it is. */
function withModeFields(
  plain: ClientResult | KvError,
  { context, siblings, serial, snapshot }: ResultFields,
): ClientResult | KvError {
  if (plain instanceof KvError) return plain;
  const result = context === undefined ? plain : { context, ...plain };
  if (result.kind === 'read' && siblings !== undefined)
    return generated(siblings, (bytes) => withSiblings(result, Siblings.decode(bytes)));
  if (result.kind === 'read' && snapshot !== undefined)
    return { snapshot: decodeSnapshot(snapshot), ...result };
  if (result.kind === 'written' && serial !== undefined)
    return generated(serial, (bytes) => withSerial(result, SerialResult.decode(bytes)));
  return result;
}

function withFlightFields(
  result: ClientResult | KvError,
  { overwrittenBy, isHot }: ResultFields,
): ClientResult | KvError {
  if (result instanceof KvError) return result;
  const marked = isHot ? { isHot, ...result } : result;
  return overwrittenBy && marked.kind === 'written' ? { overwrittenBy, ...marked } : marked;
}

const decodeTrace = (bytes: Uint8Array) => traceFromMessage(Trace.decode(bytes));
