import { NodeLoading } from '../../core/backup/node-loading.js';
import { ERROR_REASONS, type ErrorFacts } from '../../core/error-reasons.js';
import { isErrorCode, KvError, type Outcome } from '../../core/errors.js';
import { Error as ErrorMessage, Outcome as WireOutcome } from '../../generated/kv/v1/kv.js';
import { boundedText } from '../../stdx/nearest.js';
import { traceFromMessage } from './trace-message.js';
import { versionFromBytes, versionToBytes } from './version-bytes.js';

const TO_WIRE = {
  applied: WireOutcome.OUTCOME_APPLIED,
  not_applied: WireOutcome.OUTCOME_NOT_APPLIED,
  unknown: WireOutcome.OUTCOME_UNKNOWN,
} as const satisfies Record<Outcome, WireOutcome>;

const LIMIT_SCOPES = ['namespace', 'key'] as const;

/** An error keeps only the last steps of its trace, so that it fits a trailer. */
const TRACE_STEPS = 32;

/**
 * The most bytes of an encoded error. Many clients limit all trailers of a call to 8 KiB, and count
 * this one in base64. Above 64 KiB, Node.js sends nothing more on the connection.
 */
const TRAILER_BYTES = 4800;

/** The trailer that carries the Error message of a failed unary call. */
export const ERROR_TRAILER = 'kv-error-bin';

/** Converts an error to its wire message, without its cause or stack. */
export function errorToMessage(error: KvError): ErrorMessage {
  const { condition, trace } = error;
  return {
    code: error.code,
    message: error.message,
    outcome: TO_WIRE[error.outcome],
    retryable: error.row.retryable,
    replicas: error.replicas,
    hints: error.hints,
    supersededBy: versionToBytes(error.supersededBy),
    condition: condition && { ...condition, version: versionToBytes(condition.version) },
    trace: trace && { ...trace, steps: trace.steps.slice(-TRACE_STEPS) },
    retryAfterMs: error.retryAfterMs,
    limitScope: error.limitScope,
    reason: error.reason ?? '',
    subject: error.subject,
    brief: error.brief,
    highestBoot: error.highestBoot,
    isFinal: error.isFinal,
    loading: error instanceof NodeLoading ? error.progress : undefined,
  };
}

/**
 * Converts a wire message to an error. An unknown code becomes KV_INTERNAL, with the original code
 * in the text.
 */
export function errorFromMessage(message: ErrorMessage): KvError {
  const { condition, loading } = message;
  if (loading !== undefined) return new NodeLoading(message.message, loading);
  const options = {
    outcome: outcomeOf(message.outcome),
    replicas: message.replicas,
    hints: message.hints,
    supersededBy: versionFromBytes(message.supersededBy),
    condition: condition && {
      ...condition,
      value: condition.value,
      version: versionFromBytes(condition.version),
    },
    trace: message.trace && traceFromMessage(message.trace),
    retryAfterMs: message.retryAfterMs,
    limitScope: LIMIT_SCOPES.find((scope) => scope === message.limitScope),
    ...factsIn(message),
  };
  if (isErrorCode(message.code)) return new KvError(message.code, message.message, options);
  return new KvError('KV_INTERNAL', `${message.code}: ${message.message}`, options);
}

/** A reason from a later release counts as none. */
function factsIn(message: ErrorMessage): ErrorFacts {
  const { subject, brief, highestBoot, isFinal } = message;
  const reason = ERROR_REASONS.find((one) => one === message.reason);
  return { reason, subject, brief, highestBoot, isFinal };
}

/** Encodes an Error message for a trailer. It halves the lists and the text until the error fits. */
export function encodeError(error: KvError): Buffer {
  const whole = errorToMessage(error);
  const { message, brief, replicas, hints, trace } = whole;
  let bytes = ErrorMessage.encode(whole).finish();
  for (let share = 1 / 2; bytes.length > TRAILER_BYTES && share > 1 / 256; share /= 2) {
    const kept = Math.floor(share * TRACE_STEPS);
    bytes = ErrorMessage.encode({
      ...whole,
      message: boundedText(message, share * 2 * TRAILER_BYTES),
      brief: brief && boundedText(brief, share * TRAILER_BYTES),
      replicas: replicas.slice(0, kept),
      hints: hints.filter((hint) => hint.length < share * TRAILER_BYTES).slice(0, kept),
      trace: trace && { ...trace, steps: kept === 0 ? [] : trace.steps.slice(-kept) },
    }).finish();
  }
  return Buffer.from(bytes);
}

/** Decodes an Error message. @throws if it is malformed */
export function decodeError(bytes: Uint8Array): KvError {
  return errorFromMessage(ErrorMessage.decode(bytes));
}

function outcomeOf(outcome: WireOutcome): Outcome {
  switch (outcome) {
    case WireOutcome.OUTCOME_APPLIED:
      return 'applied';
    case WireOutcome.OUTCOME_NOT_APPLIED:
      return 'not_applied';
    case WireOutcome.OUTCOME_UNKNOWN:
    case WireOutcome.OUTCOME_UNSPECIFIED:
    case WireOutcome.UNRECOGNIZED:
      // Never assume `not_applied` unless the sender states it.
      return 'unknown';
    default:
      return 'unknown';
  }
}
