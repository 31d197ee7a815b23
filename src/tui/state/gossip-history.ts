import type { WatchTick } from '../../core/views/event-views.js';
import {
  observerGroups,
  type ObserverGroup,
  type ProbeView,
} from '../../core/views/gossip-views.js';
import type { LivenessState } from '../../core/views/node-views.js';
import { livenessAt } from '../../core/views/packed-liveness.js';
import type { Sample } from '../widgets/Sparkline.js';

export const GOSSIP_SAMPLES = 60;

/** What one tick said about failure detection. */
export interface GossipSample {
  readonly atMs: number;
  readonly viewedFrom: string;
  readonly names: readonly string[];
  readonly phis: readonly Sample[];
  readonly groups: readonly ObserverGroup[];
  /** The probe rounds that ended since the sample before. */
  readonly probes: readonly ProbeView[];
}

/** Appends a tick to the samples, which are oldest first. */
export function withSample(
  samples: readonly GossipSample[],
  { gossip, activity }: WatchTick,
  atMs: number,
): readonly GossipSample[] {
  const sinceMs = atMs - (samples.at(-1)?.atMs ?? atMs);
  const sample = {
    atMs,
    viewedFrom: gossip.viewedFrom,
    names: gossip.nodes.map(({ name }) => name),
    phis: gossip.nodes.map(({ phi }) => phi),
    groups: observerGroups(gossip),
    probes: activity?.probes.filter(({ ageMs }) => ageMs < sinceMs) ?? [],
  };
  return [...samples.slice(1 - GOSSIP_SAMPLES), sample];
}

/** Returns a peer's phi over time. Each node has its own, so those of another observer are gaps. */
export function phisOf(samples: readonly GossipSample[], name: string): readonly Sample[] {
  const observer = samples.at(-1)?.viewedFrom;
  return samples.map(({ viewedFrom, names, phis }) =>
    viewedFrom === observer ? phis[names.indexOf(name)] : undefined,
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
