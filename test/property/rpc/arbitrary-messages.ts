import * as fc from 'fast-check';
import { ERROR_REASONS } from '../../../src/core/error-reasons.js';
import { ERRORS, KvError, type ErrorCode } from '../../../src/core/errors.js';
import type { DataReply, DataRequest } from '../../../src/core/messages.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { RECORD_OVERHEAD } from '../../../src/core/version/record-codec.js';
import type { Stamp, Version } from '../../../src/core/version/version.js';
import type { TraceView } from '../../../src/core/views/trace-views.js';

const u32 = fc.nat(0xffff_ffff);
const u53 = fc.maxSafeNat();
const bytes = fc.uint8Array({ maxLength: 200 });
/** A record has at least a header and a checksum. */
const records = fc.uint8Array({ minLength: RECORD_OVERHEAD.plain, maxLength: 200 });
const text = fc.string({ unit: 'grapheme', maxLength: 40 });
const ms48 = fc.nat({ max: 0xffff_ffff_ffff });
const finite = fc.double({ noNaN: true, noDefaultInfinity: true }).map((n) => (n === 0 ? 0 : n));

/** Hybrid clock timestamps over their full range. */
const stamps: fc.Arbitrary<Stamp> = fc.record({ ms: ms48, logical: fc.nat(0xffff) });

/** Versions over their full range. */
const versions: fc.Arbitrary<Version> = fc.record({
  ms: ms48,
  logical: fc.nat(0xffff),
  writerHi: u32,
  writerLo: u32,
});

const maybe = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.option(arbitrary, { nil: undefined });

const flag = maybe(fc.constant(true as const));

/** Request ids and remaining times, in their wire ranges. */
export const numbers = { id: u53, remainingMs: u32 };

/** Requests to replicas. */
export const dataRequests: fc.Arbitrary<DataRequest> = fc.oneof(
  fc.record({
    kind: fc.constant('write' as const),
    epoch: u53,
    namespace: u53,
    key: bytes,
    record: records,
    repair: fc.boolean(),
  }),
  fc.record({
    kind: fc.constant('write' as const),
    epoch: u53,
    namespace: u53,
    key: bytes,
    record: records,
    repair: fc.constant(false),
    reportsNew: fc.constant(true as const),
  }),
  fc.record({
    kind: fc.constant('read' as const),
    epoch: u53,
    namespace: u53,
    key: bytes,
    mode: fc.constantFrom('value' as const, 'digest' as const),
    stamp: stamps,
    skipsCache: flag,
    needsOne: flag,
  }),
  fc.record({
    kind: fc.constant('assign' as const),
    epoch: u53,
    namespace: u53,
    key: bytes,
    write: bytes,
    reservedMs: maybe(fc.integer({ min: 1, max: 60_000 })),
    expiresAtMs: maybe(fc.integer({ min: 1, max: 2 ** 48 - 1 })),
  }),
  fc.record({
    kind: fc.constant('discard' as const),
    epoch: u53,
    namespace: u53,
    key: bytes,
  }),
);

const digests = fc.record({
  version: versions,
  checksum: u32,
  tombstone: fc.boolean(),
  expiresAtMs: maybe(u53),
  sizeBytes: u53,
});

const codes = fc.constantFrom(...(Object.keys(ERRORS) as ErrorCode[]));

/** Replies from replicas. */
export const dataReplies: fc.Arbitrary<DataReply> = fc.oneof(
  fc.record({ kind: fc.constant('written' as const), stamp: stamps }),
  fc.record({
    kind: fc.constant('written' as const),
    stamp: stamps,
    isRecovering: fc.constant(true as const),
  }),
  fc.record({
    kind: fc.constant('written' as const),
    stamp: stamps,
    isNew: fc.constant(true as const),
  }),
  fc.record({ kind: fc.constant('superseded' as const), version: versions, stamp: stamps }),
  fc.record({ kind: fc.constant('value' as const), record: maybe(bytes), stamp: stamps }),
  fc.record({ kind: fc.constant('digest' as const), digest: maybe(digests), stamp: stamps }),
  fc.constant({ kind: 'corrupt' as const }),
  fc.record({ kind: fc.constant('fenced' as const), epoch: u53 }),
  fc.record({
    kind: fc.constant('failed' as const),
    code: fc.oneof(codes, fc.constant('timeout' as const)),
    message: text,
  }),
);

const addressed = { namespace: text, key: bytes, level: text, trace: fc.boolean() };
const written = { ...addressed, version: maybe(versions) };

export const clientRequests: fc.Arbitrary<ClientRequest> = fc.oneof(
  fc.record({ kind: fc.constantFrom('get' as const, 'exists' as const), ...addressed }),
  fc.record({ kind: fc.constant('put' as const), value: bytes, ttlMs: maybe(u53), ...written }),
  fc.record({ kind: fc.constant('delete' as const), ...written }),
);

const traces: fc.Arbitrary<TraceView> = fc.record({
  operation: text,
  coordinator: text,
  coordinatorIsReplica: fc.boolean(),
  level: text,
  needed: fc.nat(7),
  replicas: fc.nat(7),
  tookMs: finite,
  outcome: fc.constantFrom(
    'ok' as const,
    'applied' as const,
    'not_applied' as const,
    'unknown' as const,
  ),
  readRepair: text,
  steps: fc.array(
    fc.record({ node: text, what: text, startMs: finite, tookMs: maybe(finite), note: text }),
    { maxLength: 3 },
  ),
});

const reported = { coordinator: text, tookMs: finite, trace: maybe(traces) };

/** Errors, including their optional details. */
const errors: fc.Arbitrary<KvError> = fc
  .record({
    code: codes,
    message: text,
    outcome: fc.constantFrom('applied' as const, 'not_applied' as const, 'unknown' as const),
    replicas: fc.array(
      fc.record({ node: text, state: text, detail: maybe(text), downMs: maybe(finite) }),
      {
        maxLength: 3,
      },
    ),
    hints: fc.array(text, { maxLength: 3 }),
    supersededBy: maybe(versions),
    reason: maybe(fc.constantFrom(...ERROR_REASONS)),
    subject: maybe(text),
    brief: maybe(text),
    highestBoot: maybe(u53),
  })
  .map(({ code, message, ...options }) => new KvError(code, message, options));

/** Responses to clients. */
export const clientResults: fc.Arbitrary<ClientResult | KvError> = fc.oneof(
  errors,
  fc.record({
    kind: fc.constant('read' as const),
    found: fc.boolean(),
    value: maybe(bytes),
    version: maybe(versions),
    expiresAtMs: maybe(u53),
    isHot: flag,
    ...reported,
  }),
  fc.record({
    kind: fc.constant('written' as const),
    version: versions,
    overwrittenBy: maybe(versions),
    isHot: flag,
    acks: fc.array(text, { maxLength: 4 }),
    warnings: fc.array(text, { maxLength: 2 }),
    warningCodes: maybe(fc.array(text, { minLength: 1, maxLength: 2 })),
    ...reported,
  }),
);
