import type { IndirectReason } from '../core/direct.js';
import type { LatencyView } from '../core/latency/latency-views.js';
import { percentText } from './latency-text.js';

const REASONS: Readonly<Record<string, string>> = {
  client: 'their clients do not ask directly',
  mode: 'their mode needs a coordinator',
  request: 'they are traced, cached or large',
  level: 'their level is never direct',
  limit: 'their namespace has a rate limit',
  audit: 'they are audited',
  remote: 'a replica is in another data centre',
  down: 'a replica is down or refuses',
  ring: 'the ring has just changed',
  moving: 'their keys are moving',
  hot: 'their keys are hot',
  expiry: 'of an expiry',
  differ: 'the replicas differ',
  late: 'a replica is late',
  refused: 'they were refused',
} satisfies Record<IndirectReason, string>;

const SHOWN_REASONS = 3;

/** Says what share of the operations was direct, and why the rest was not. Undefined if no client tried. */
export function directText({ nodes }: LatencyView): string | undefined {
  const counts = new Map<string, number>();
  let operations = 0;
  let started = 0;
  let indirect = 0;
  for (const { figures } of nodes) {
    operations += (figures?.reads ?? 0) + (figures?.writes ?? 0);
    started += figures?.directOperations ?? 0;
    for (const one of figures?.indirect ?? []) {
      counts.set(one.reason, (counts.get(one.reason) ?? 0) + one.operations);
      indirect += one.operations;
    }
  }
  const untried = (counts.get('client') ?? 0) + (counts.get('mode') ?? 0);
  if (started === 0 && indirect === untried) return undefined;
  // An operation that started directly may still have needed a coordinator.
  const direct = Math.max(0, Math.min(started, operations - indirect));
  const shareOf = (count: number): string => percentText(count / (direct + indirect || 1));
  const reasons = [...counts]
    .filter(([, count]) => count >= 0.005 * (direct + indirect))
    .sort((a, b) => b[1] - a[1])
    .slice(0, SHOWN_REASONS)
    .map(([reason, count]) => `${REASONS[reason] ?? 'of another reason'} (${shareOf(count)})`);
  const why =
    reasons.length > 0 ? `; others used a coordinator because ${reasons.join(', because ')}` : '';
  return `${shareOf(direct)} of the operations were direct${why}`;
}
