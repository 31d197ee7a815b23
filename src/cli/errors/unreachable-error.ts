import { KvError } from '../../core/errors.js';

/** Builds the error for an unreachable cluster. If no endpoint was given, suggests starting one. */
export function unreachableError(
  error: KvError,
  endpointsNamed: boolean,
  context?: string,
): KvError {
  const whose = context === undefined ? '' : ` of the context ${context}`;
  // A message that starts with an address needs a summary in front of it.
  const message = /^\S+:\d+: /.test(error.message)
    ? `no node${whose} responded: ${error.message}`
    : error.message;
  return new KvError(error.code, message, {
    outcome: error.outcome,
    replicas: error.replicas,
    hints: endpointsNamed || error.hints.length > 0 ? error.hints : ['kv dev up', 'kv help status'],
    cause: error,
  });
}
