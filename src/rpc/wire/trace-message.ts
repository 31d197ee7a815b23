import type { TraceView } from '../../core/views/trace-views.js';
import type { Trace } from '../../generated/kv/v1/kv.js';
import { wordOf } from './words.js';

const outcome = wordOf('ok', 'applied', 'not_applied', 'unknown');

/** Parses a trace. Encoding needs no conversion. @throws BadFrame for an unknown outcome */
export function traceFromMessage(message: Trace): TraceView {
  return {
    ...message,
    outcome: outcome(message.outcome),
    steps: message.steps.map((step) => ({ ...step, tookMs: step.tookMs })),
  };
}
