import type { WatchTick } from '../../core/views/event-views.js';
import { observerGroups, type ObserverGroup } from '../../core/views/gossip-views.js';
import type { LivenessState, PeerLivenessView } from '../../core/views/node-views.js';
import { livenessAt } from '../../core/views/packed-liveness.js';
import type { Sample } from '../widgets/Sparkline.js';

/** The newest samples, which are always kept. */
export const GOSSIP_SAMPLES = 60;
/** The samples around a verdict that are kept for as long as its node is down. */
const AROUND_VERDICT = { before: 12, after: 3 };
const MAX_SAMPLES = 2 * GOSSIP_SAMPLES;

/** What one tick said about failure detection. */
export interface GossipSample {
  readonly atMs: number;
  readonly viewedFrom: string;
  readonly names: readonly string[];
  readonly phis: readonly Sample[];
  readonly groups: readonly ObserverGroup[];
}

/** Appends a tick to the samples, which are oldest first. */
export function withSample(
  samples: readonly GossipSample[],
  { gossip }: WatchTick,
  atMs: number,
): readonly GossipSample[] {
  const sample = {
    atMs,
    viewedFrom: gossip.viewedFrom,
    names: gossip.nodes.map(({ name }) => name),
    phis: gossip.nodes.map(({ phi }) => phi),
    groups: observerGroups(gossip),
  };
  const all = [...samples, sample];
  const verdicts = [...new Set(gossip.nodes.map((node) => verdictIndex(all, node)))];
  const isKept = (_: GossipSample, at: number): boolean =>
    at >= all.length - GOSSIP_SAMPLES ||
    verdicts.some(
      (verdict) =>
        verdict !== undefined &&
        at >= verdict - AROUND_VERDICT.before &&
        at <= verdict + AROUND_VERDICT.after,
    );
  return all.filter(isKept).slice(-MAX_SAMPLES);
}

/** Finds the first sample after a peer was marked down, unless that was before all of them. */
export function verdictIndex(
  samples: readonly GossipSample[],
  { liveness, forMs }: Pick<PeerLivenessView, 'liveness' | 'forMs'>,
): number | undefined {
  if (liveness !== 'down') return undefined;
  const verdictMs = (samples.at(-1)?.atMs ?? 0) - forMs;
  const at = samples.findIndex(({ atMs }) => atMs >= verdictMs);
  return at > 0 ? at : undefined;
}

/**
 * Chooses at most `count` samples for a chart: the newest, and those around a verdict that would
 * scroll out of sight. Undefined stands for the samples between them.
 */
export function chartedSamples(
  samples: readonly GossipSample[],
  count: number,
  verdict: number | undefined,
): readonly (GossipSample | undefined)[] {
  const before = Math.min(AROUND_VERDICT.before, Math.floor(count / 3));
  const start = Math.max(0, (verdict ?? samples.length) - before);
  if (verdict === undefined || start >= samples.length - count) return samples.slice(-count);
  const around = samples.slice(start, verdict + AROUND_VERDICT.after + 1);
  return [...around, undefined, ...samples.slice(around.length + 1 - count)];
}

/** Returns a peer's phi over time. Each node has its own, so those of another observer are gaps. */
export function phisOf(
  samples: readonly (GossipSample | undefined)[],
  name: string,
): readonly Sample[] {
  const observer = samples.at(-1)?.viewedFrom;
  return samples.map((sample) =>
    sample !== undefined && sample.viewedFrom === observer
      ? sample.phis[sample.names.indexOf(name)]
      : undefined,
  );
}

/** Returns the other nodes that responded and saw a node in this state. */
export function seenAs(
  { names, groups }: GossipSample,
  name: string,
  state: LivenessState,
): readonly string[] {
  const at = names.indexOf(name);
  const agreeing = groups.filter(({ liveness }) => at >= 0 && livenessAt(liveness, at) === state);
  const all = ([] as string[]).concat(...agreeing.map(({ observers }) => observers));
  return all.filter((observer) => observer !== name);
}
