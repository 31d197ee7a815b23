import type { DirectReply } from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import { resultValueBytes, type ClientResult } from '../../core/operations.js';
import type { Version } from '../../core/version/version.js';
import { SerialResult, Siblings, Trace } from '../../generated/kv/v1/kv.js';
import { keepShapes } from '../../stdx/keep-shapes.js';
import { BadFrame, generated } from './bad-frame.js';
import { readChunk, type Chunk } from './chunk.js';
import { readDirectReply, writeDirectReply } from './direct-message.js';
import { decodeError, encodeError } from './error-message.js';
import {
  decodeSnapshot,
  encodeSnapshot,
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

/** A ServerFrame that has only `leave`. */
export const LEAVE_FRAME = Buffer.from([24, 1]);
/** A ServerFrame that has only `idle`. */
export const IDLE_FRAME = Buffer.from([32, 1]);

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
  return FIXED_BYTES + rare + PART_BYTES * parts + payload;
}

/** Appends the result to a ServerFrame. */
export function writeOpResult(writer: ProtoWriter, { id, result }: OpResult): void {
  const start = writer.begin(1);
  writer.uint(1, id);
  if (result instanceof KvError) {
    writer.uint(2, FAILED);
    writer.bytesAlways(12, encodeError(result));
  } else {
    writeResult(writer, result);
  }
  writer.end(start);
}

function writeResult(writer: ProtoWriter, result: ClientResult): void {
  if (result.kind === 'read') {
    writer.uint(2, READ);
    writer.bool(3, result.found);
    if (result.value !== undefined) writer.bytesAlways(4, result.value);
    if (result.version !== undefined) writer.version(5, result.version);
    if (result.expiresAtMs !== undefined) writer.uintAlways(6, result.expiresAtMs);
    const siblings = siblingsToMessage(result);
    if (siblings !== undefined) writer.bytesAlways(14, Siblings.encode(siblings).finish());
    if (result.snapshot !== undefined) writer.bytesAlways(22, encodeSnapshot(result.snapshot));
    if (result.etag !== undefined) {
      writer.bytes(16, result.etag);
      writer.bool(17, result.notModified === true);
      writer.uint(18, result.ageMs ?? 0);
      if (result.lifeMs !== undefined) writer.uintAlways(19, result.lifeMs);
    }
  } else {
    writer.uint(2, WRITTEN);
    writer.version(5, result.version);
    for (const name of result.acks) writer.stringAlways(9, name);
    for (const warning of result.warnings) writer.stringAlways(10, warning);
    if (result.warningCodes) for (const code of result.warningCodes) writer.stringAlways(23, code);
    const serial = serialToMessage(result);
    if (serial !== undefined) writer.bytesAlways(15, SerialResult.encode(serial).finish());
    if (result.overwrittenBy !== undefined) writer.version(20, result.overwrittenBy);
  }
  if (result.context !== undefined) writer.bytesAlways(13, result.context);
  writer.bool(21, result.isHot === true);
  if (result.direct !== undefined) writeDirectReply(writer, 24, result.direct);
  writer.string(7, result.coordinator);
  writer.double(8, result.tookMs);
  if (result.trace !== undefined) writer.bytesAlways(11, Trace.encode(result.trace).finish());
}

/** Decodes a ServerFrame. @throws BadFrame if it is malformed */
export function decodeServerFrame(bytes: Uint8Array): ServerFrame {
  const reader = new ProtoReader(bytes);
  let results: OpResult[] | undefined;
  let chunk: Chunk | undefined;
  let leave = false;
  let idle = false;
  for (let tag = reader.frameTag(); tag !== 0; tag = reader.frameTag()) {
    if (tag === 10 || tag === 18) {
      const outer = reader.enter();
      if (tag === 10) results = appended(results, readResult(reader));
      else chunk = readChunk(reader);
      reader.leave(outer);
    } else if (tag === 24) {
      leave = reader.bool();
    } else if (tag === 32) {
      idle = reader.bool();
    } else {
      reader.skip(tag);
    }
  }
  results ??= [];
  if (idle) return { results, chunk, idle };
  return leave ? { results, chunk, leave } : { results, chunk };
}

/** Many frames have one result, and the first `push` to an empty array would reserve room for 17. */
function appended<T>(list: T[] | undefined, item: T): T[] {
  if (list === undefined) return [item];
  list.push(item);
  return list;
}

/** The raw fields of an OpResult. Its kind determines which apply. */
interface ResultFields {
  id: number;
  kind: number;
  found: boolean;
  value: Uint8Array | undefined;
  version: Version | undefined;
  expiresAtMs: number | undefined;
  coordinator: string;
  tookMs: number;
  acks: string[] | undefined;
  warnings: string[] | undefined;
  warningCodes: string[] | undefined;
  trace: Uint8Array | undefined;
  error: Uint8Array | undefined;
  context: Uint8Array | undefined;
  siblings: Uint8Array | undefined;
  serial: Uint8Array | undefined;
  snapshot: Uint8Array | undefined;
  etag: Uint8Array | undefined;
  notModified: boolean;
  ageMs: number;
  lifeMs: number | undefined;
  overwrittenBy: Version | undefined;
  isHot: boolean;
  direct: DirectReply | undefined;
}

function noFields(): ResultFields {
  return {
    id: 0,
    kind: 0,
    found: false,
    value: undefined,
    version: undefined,
    expiresAtMs: undefined,
    coordinator: '',
    tookMs: 0,
    acks: undefined,
    warnings: undefined,
    warningCodes: undefined,
    trace: undefined,
    error: undefined,
    context: undefined,
    siblings: undefined,
    serial: undefined,
    snapshot: undefined,
    etag: undefined,
    notModified: false,
    ageMs: 0,
    lifeMs: undefined,
    overwrittenBy: undefined,
    isHot: false,
    direct: undefined,
  };
}

// A result with warnings is built by a spread, so no literal keeps its shape.
const SAMPLE_VERSION = { ms: NaN, logical: 0, writerHi: NaN, writerLo: NaN };
keepShapes(
  resultOf({
    ...noFields(),
    kind: WRITTEN,
    version: SAMPLE_VERSION,
    tookMs: NaN,
    warningCodes: [],
  }),
);

function readResult(reader: ProtoReader): OpResult {
  const fields = noFields();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) readResultField(reader, tag, fields);
  return {
    id: fields.id,
    result: withFlightFields(withModeFields(resultOf(fields), fields), fields),
  };
}

function readResultField(reader: ProtoReader, tag: number, fields: ResultFields): void {
  switch (tag) {
    case 8:
      fields.id = reader.uint();
      return;
    case 16:
      fields.kind = reader.uint();
      return;
    case 24:
      fields.found = reader.bool();
      return;
    case 34:
      fields.value = reader.keptBytes();
      return;
    case 42:
      fields.version = reader.version();
      return;
    case 48:
      fields.expiresAtMs = reader.uint();
      return;
    case 58:
      fields.coordinator = reader.string();
      return;
    case 65:
      fields.tookMs = reader.double();
      return;
    case 74:
      (fields.acks ??= []).push(reader.string());
      return;
    case 82:
      (fields.warnings ??= []).push(reader.string());
      return;
    case 90:
      fields.trace = reader.bytes();
      return;
    case 98:
      fields.error = reader.bytes();
      return;
    case 106:
      fields.context = reader.keptBytes();
      return;
    case 114:
      fields.siblings = reader.bytes();
      return;
    case 122:
      fields.serial = reader.bytes();
      return;
    case 178:
      fields.snapshot = reader.bytes();
      return;
    case 186:
      (fields.warningCodes ??= []).push(reader.string());
      return;
    case 194:
      fields.direct = readDirectReply(reader);
      return;
    default:
      readHotKeyField(reader, tag, fields);
  }
}

function readHotKeyField(reader: ProtoReader, tag: number, fields: ResultFields): void {
  switch (tag) {
    case 130:
      fields.etag = reader.keptBytes();
      return;
    case 136:
      fields.notModified = reader.bool();
      return;
    case 144:
      fields.ageMs = reader.uint();
      return;
    case 152:
      fields.lifeMs = reader.uint();
      return;
    case 162:
      fields.overwrittenBy = reader.version();
      return;
    case 168:
      fields.isHot = reader.bool();
      return;
    default:
      reader.skip(tag);
  }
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
