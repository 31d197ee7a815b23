/**
 * Reads facts from the sentences of releases up to 0.4.0, which sent no typed reasons. No other
 * file may search a sentence that kv wrote. Those releases also read these sentences from newer
 * nodes, so rewording one misleads them during an upgrade.
 */
import { parseDuration } from '../stdx/duration.js';
import type { ErrorFacts, ErrorReason } from './error-reasons.js';
import type { ErrorCode, ReplicaReport } from './errors.js';
import type { WriteWarning } from './operations.js';
import type { EventReason, EventView } from './views/event-views.js';

/** The first row that matches gives the reason. Its named groups give the other facts. */
const SENTENCES: readonly (readonly [ErrorCode, RegExp, ErrorReason])[] = [
  ['KV_FORBIDDEN', /requires TLS/, 'tls-required'],
  ['KV_FORBIDDEN', /requires a login/, 'login-required'],
  ['KV_FORBIDDEN', /^wrong user name or password/, 'wrong-password'],
  ['KV_FORBIDDEN', /this client: the certificate does not have the subject/, 'bad-subject'],
  ['KV_FORBIDDEN', /node refused this client: (?<brief>.*)\. Check --cert/, 'bad-certificate'],
  ['KV_FORBIDDEN', / is revoked, and the node is not a member/, 'spare-revoked'],
  ['KV_FORBIDDEN', / is revoked/, 'login-revoked'],
  ['KV_FORBIDDEN', /certificate of (?<subject>\S+) was revoked/, 'revoked'],
  ['KV_FORBIDDEN', /was presented for another node/, 'wrong-name'],
  ['KV_CLUSTER_MISMATCH', /have different histories/, 'other-history'],
  ['KV_NOT_A_KV_NODE', /does not serve this kv API/, 'missing-method'],
  ['KV_USAGE', /does not accept forwarded/, 'missing-method'],
  ['KV_USAGE', /^unknown topology action/, 'unknown-action'],
  ['KV_USAGE', /action "[a-z-]+-with-changes"/, 'lacks-feed'],
  ['KV_USAGE', /action "[a-z-]+-with-compression"/, 'lacks-compression'],
  ['KV_USAGE', /action "[a-z-]+-with-limits"/, 'lacks-limits'],
  ['KV_USAGE', /"create-(?:serial|siblings)"/, 'lacks-modes'],
  ['KV_USAGE', /"s3:.* is not an absolute path/, 'lacks-objects'],
  // The node ignored the host in the request, and looked for a node without a name.
  ['KV_USAGE', /has no node named\s*$/, 'lacks-hosts'],
  ['KV_PLAN_REFUSED', /already owns ranges/, 'lacks-in-place'],
];

/** Returns the facts that an older node states only in an error's message. */
export function olderErrorFacts(error: {
  readonly code: string;
  readonly message: string;
  readonly replicas?: readonly ReplicaReport[];
}): ErrorFacts {
  const { code, message, replicas = [] } = error;
  if (replicas.length > 0) return { brief: briefOf(message, replicas) };
  if (code === 'KV_ROLLED_BACK' || code === 'KV_CLONE') {
    const boots = [...message.matchAll(/ boot (\d+)/g)].map(([, boot]) => Number(boot));
    return boots.length === 0 ? {} : { highestBoot: Math.max(...boots) };
  }
  for (const [ofCode, sentence, reason] of SENTENCES) {
    const match = ofCode === code ? sentence.exec(message) : null;
    if (match !== null) return { reason, ...match.groups };
  }
  return {};
}

/** Cuts `TITLE: cause (replicas); outcome` down to the cause. */
function briefOf(message: string, replicas: readonly ReplicaReport[]): string {
  const text = message
    .replace(/^[a-z ]{1,20}: /, '')
    .replace(/; it (?:may still apply(?:; a retry is safe)?|was not applied)$/, '');
  const list = text.indexOf(` (${replicas[0]!.node} `);
  // A replica's own message can contain parentheses, so the list ends after the last of them.
  let after = list;
  for (const { detail = '' } of replicas) {
    const at = text.indexOf(detail, after);
    if (at !== -1) after = at + detail.length;
  }
  const end = list === -1 ? -1 : text.indexOf(')', after);
  return end === -1 ? text : text.slice(0, list) + text.slice(end + 1);
}

/** Returns how long a replica has been down, from the detail of its report. */
export function olderDownMs(detail = ''): number {
  return parseDuration(detail) ?? 0;
}

/** Returns the code of a write's warning. */
export function olderWarningCode(message: string): WriteWarning['code'] {
  if (message.startsWith('no replica has it yet')) return 'KV_HINTED_ONLY';
  return /^the key has \d+ siblings/.test(message) ? 'KV_SIBLINGS' : 'KV_FEWER_COPIES';
}

const VERDICTS: Readonly<Record<string, EventReason>> = {
  up: 'up',
  suspected: 'suspect',
  'down:': 'down',
  restarted: 'restarted',
};

/** Returns the reason and subject of a gossip or metadata event. */
export function olderEventFacts({
  kind,
  message,
}: EventView): Pick<EventView, 'reason' | 'subject'> {
  if (kind === 'metadata')
    return { reason: /^epoch \d+: plan \d/.test(message) ? 'plan' : 'entry' };
  const [subject, verdict = ''] = message.split(' ', 2);
  return { reason: VERDICTS[verdict] ?? verdict, subject };
}

/** Whether a node that is down announced its stop or was removed, from gossip's explanation. */
export function olderHasLeft(reason: string): boolean {
  return !reason.includes('probe');
}

/** Whether a trace step's note says that nothing was sent. */
export function olderIsUnsent(note: string): boolean {
  return note.startsWith('not sent');
}
