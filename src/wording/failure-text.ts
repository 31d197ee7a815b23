import { ERRORS, isErrorCode, type ErrorCode } from '../core/errors.js';
import { isRejection, type Failures, type FailureView } from '../core/latency/failures.js';
import { compareNames } from '../stdx/compare-names.js';
import { formatCount, formatElapsed, formatRate, formatShare } from '../stdx/figures.js';
import { namesText } from '../stdx/wording.js';

/** Shorter than the meanings in the table of errors. A message is never shown, as it may name a key. */
const CAUSES: Readonly<Record<string, string>> = {
  KV_UNAVAILABLE: 'too few replicas are up',
  KV_READ_TIMEOUT: 'too few replicas reply in time',
  KV_WRITE_TIMEOUT: 'too few replicas reply in time',
  KV_OVERLOADED: 'a node is overloaded',
  KV_DISK_FULL: 'a disk is full',
  KV_STORE_FAILED: 'a store has failed',
  KV_CORRUPT: 'too few copies are intact',
  KV_NO_VOTER_MAJORITY: 'too few voters are up',
  KV_RATE_LIMITED: "a namespace's rate limit is reached",
  KV_CONTENDED: 'transactions compete for the same keys',
  KV_NOT_READY: 'a node is not serving',
  KV_FORBIDDEN: 'a login or role is missing',
} satisfies Partial<Record<ErrorCode, string>>;

/** These say more about the node that answered than about the replicas. */
const OWN_FAULTS = ['KV_OVERLOADED', 'KV_NOT_READY', 'KV_CLOCK_SKEW', 'KV_INTERNAL'];

/** Returns the nodes that are at fault, if the error names any. */
export function faultyNodes({ code, nodes, replicas }: FailureView): readonly string[] {
  return replicas.length === 0 && OWN_FAULTS.includes(code) ? nodes : replicas;
}

/** Formats a share finely enough to tell five nines from four. */
export function failedShareText(share: number): string {
  return share < 0.0001 ? `${Math.max(0.0001, 100 * share).toPrecision(1)}%` : formatShare(share);
}

/** Words the commonest error without figures. */
export function failureCause(view: FailureView): string {
  const { code, count, codeCount } = view;
  const means = isErrorCode(code) ? ERRORS[code].means.replace(/[.;:].*/, '') : 'see the log';
  const cause = CAUSES[code] ?? means.replace(/^./, (letter) => letter.toLowerCase());
  const nodes = faultyNodes(view);
  const names = nodes.length > 3 ? nodes : nodes.toSorted(compareNames);
  const where = names.length === 0 ? '' : ` (${namesText(names, { max: 3, separator: ', ' })})`;
  return `${codeCount < count ? 'most often ' : ''}with ${code}: ${cause}${where}`;
}

/** Says how many attempts fail or are rejected, and why. */
export function failureText(view: FailureView, isPast = false): string {
  const { share, count, perSecond, ageMs, code } = view;
  const [present, past] = isRejection(code)
    ? ['are rejected', 'were rejected']
    : ['fail', 'failed'];
  const part = `${failedShareText(share)} of attempts`;
  if (!isPast)
    return `${part} ${present} (${formatRate(perSecond)}/s, counting retries), ${failureCause(view)}`;
  return `until ${formatElapsed(ageMs)} ago, ${part} ${past} (${formatCount(count)}, counting retries), ${failureCause(view)}`;
}

/** The lines with which a status begins. */
export function failureLines({
  failures,
  rejections,
}: Failures): readonly { readonly text: string; readonly role: 'bad' | 'warn' }[] {
  return [
    ...(failures ? [{ text: failureText(failures), role: 'bad' } as const] : []),
    ...(rejections ? [{ text: failureText(rejections), role: 'warn' } as const] : []),
  ];
}
