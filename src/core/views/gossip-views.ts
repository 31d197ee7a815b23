import type { LivenessState, ShownState, SightingView } from './node-views.js';

export interface GossipNodeView extends SightingView {
  readonly state: ShownState;
  readonly self: boolean;
  /** How many responding nodes see this node as up, and how many responded. */
  readonly upIn: number;
  readonly askedIn: number;
}

export interface GossipView {
  readonly viewedFrom: string;
  readonly round: number;
  readonly intervalMs: number;
  readonly fanout: number;
  readonly suspectPhi: number;
  readonly ring: { readonly hash: string; readonly agreed: number; readonly asked: number };
  readonly nodes: readonly GossipNodeView[];
  /** Each node's liveness view. `sees` is undefined if the node did not respond. */
  readonly observers: readonly ObserverView[];
}

export interface ObserverView {
  readonly node: string;
  readonly sees: Readonly<Record<string, LivenessState>> | undefined;
}
