import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { countOf } from '../../stdx/wording.js';
import { adviceLines, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { changesText, waitingText } from '../rebalance/plan-text.js';
import type { Copies, PendingFrame, RingFrame } from './ring-frame.js';

/**
 * Renders the ring header and any pending change: `ring 9f3c21aa  epoch 42  5 nodes, 640 vnodes  3
 * replicas  view of n1`.
 */
export function frameLines(frame: RingFrame, options: RenderOptions): readonly string[] {
  const { hash, epoch, nodes, vnodes, copies, pending } = frame;
  return [
    ...flow(
      [
        `ring ${hash}`,
        `epoch ${epoch}`,
        `${countOf(nodes, 'node')}, ${countOf(vnodes, 'vnode')}`,
        namespaceText(frame),
        copiesText(copies),
        `view of ${cleanText(frame.viewedFrom)}`,
      ],
      options.width,
      '  ',
    ),
    ...(pending === undefined ? [] : pendingLines(pending, options)),
  ];
}

/** Renders the pending change: `plan p-43: n4 joins; write-both (paused)`. */
export function pendingLines(
  { job, step, paused, changes }: PendingFrame,
  { width, paint }: RenderOptions,
): readonly string[] {
  if (job === undefined) return [paint('warn', waitingText(changes))];
  const parts = [`plan ${job}:`, `${changesText(changes)};`, step ?? '', paused ? '(paused)' : ''];
  return flow(parts, width, ' ').map((line) => paint('warn', line));
}

/** `3 replicas`, or `replicas dc1=3 dc2=2` with several data centres. */
function copiesText(copies: Copies): string {
  const [only, ...more] = Object.values(copies);
  return only === undefined || more.length > 0
    ? `replicas ${countsText(copies)}`
    : countOf(only, 'replica');
}

function countsText(copies: Copies): string {
  const entries = Object.entries(copies).sort(([a], [b]) => (a < b ? -1 : 1));
  return entries
    .map(([dc, count]) => (entries.length === 1 ? count : `${cleanText(dc)}=${count}`))
    .join(' ');
}

/** `2 replicas instead of 3`, or undefined if the count is unchanged. */
export function copiesChange(before: Copies, after: Copies): string | undefined {
  const from = copiesText(before);
  const to = copiesText(after);
  return from === to ? undefined : `${to} instead of ${countsText(before)}`;
}

/** Returns the flag that selects this namespace, such as ` -n orders`. Empty for the default. */
export function namespaceArgument({ namespace }: Pick<RingFrame, 'namespace'>): string {
  return namespace === DEFAULT_NAMESPACE.name ? '' : ` -n ${cleanText(namespace)}`;
}

/** Renders a ring with no pending change. */
export function nothingPlanned(frame: RingFrame, options: RenderOptions): readonly string[] {
  return [
    ...frameLines(frame, options),
    'no staged changes, no running plan: the ring is unchanged',
    ...adviceLines(['kv ring simulate --add 1', 'kv cluster plan'], options),
  ];
}

function namespaceText({ namespace }: RingFrame): string {
  return namespace === DEFAULT_NAMESPACE.name ? '' : `namespace ${cleanText(namespace)}`;
}
