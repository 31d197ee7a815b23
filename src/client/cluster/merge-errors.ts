import { ERRORS, KvError } from '../../core/errors.js';
import { HandshakeError } from '../../core/security/handshake-error.js';

/** Maximum number of errors to quote. Further errors rarely add information. */
const MAX_SHOWN = 5;

/**
 * Merges errors from several nodes, using the first error's code and advice and the first few
 * messages. A message that several nodes gave appears once, with their number.
 */
export function mergeErrors(errors: readonly KvError[]): KvError {
  const [first] = errors;
  if (first === undefined) return new KvError('KV_UNREACHABLE', 'no endpoint responded in time');
  const { reason, subject, hints } = first;
  if (errors.every((error) => error instanceof HandshakeError))
    return new KvError('KV_TLS_FAILED', first.message, { reason, subject, cause: first });
  if (errors.length === 1) return first;
  // One sentence says what to do about all such nodes.
  if (errors.every((error) => error.reason === 'older-release')) return first;
  const counts = new Map<string, number>();
  for (const { message } of errors) counts.set(message, (counts.get(message) ?? 0) + 1);
  const texts = [...counts].map(([text, count]) => (count > 1 ? `${text} (${count} times)` : text));
  const more = texts.length > MAX_SHOWN ? [`and ${texts.length - MAX_SHOWN} more`] : [];
  const message = [...texts.slice(0, MAX_SHOWN), ...more].join('; ');
  return new KvError(first.code, message, { reason, subject, hints, cause: errors });
}

/** Whether a certificate, a login, a role or a release was refused. Waiting does not help. */
export function isRefusal(error: KvError): boolean {
  return error.row.exit === ERRORS.KV_FORBIDDEN.exit || error.reason === 'older-release';
}
