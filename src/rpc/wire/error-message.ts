import { isErrorCode, KvError, type Outcome } from '../../core/errors.js';
import { Error as ErrorMessage, Outcome as WireOutcome } from '../../generated/kv/v1/kv.js';
import { traceFromMessage } from './trace-message.js';
import { versionFromBytes, versionToBytes } from './version-bytes.js';

const TO_WIRE = {
  applied: WireOutcome.OUTCOME_APPLIED,
  not_applied: WireOutcome.OUTCOME_NOT_APPLIED,
  unknown: WireOutcome.OUTCOME_UNKNOWN,
} as const satisfies Record<Outcome, WireOutcome>;

const LIMIT_SCOPES = ['namespace', 'key'] as const;

/** An error keeps the last steps of its trace, because many clients limit a trailer to 8 KiB. */
const TRACE_STEPS = 32;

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
  };
}

/**
 * Converts a wire message to an error. An unknown code becomes KV_INTERNAL, with the original code
 * in the text.
 */
export function errorFromMessage(message: ErrorMessage): KvError {
  const { condition } = message;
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
  };
  if (isErrorCode(message.code)) return new KvError(message.code, message.message, options);
  return new KvError('KV_INTERNAL', `${message.code}: ${message.message}`, options);
}

/** Encodes an Error message. */
export function encodeError(error: KvError): Buffer {
  return Buffer.from(ErrorMessage.encode(errorToMessage(error)).finish());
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
