import type { BrokenLinks } from './link-failures.js';
import type { LivenessState, ShownState, PeerLivenessView } from './node-views.js';
import { livenessAt, packLiveness } from './packed-liveness.js';

export interface GossipNodeView extends PeerLivenessView {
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
  /**
   * Each node's liveness view. `sees` is undefined if the node did not respond. Empty above 512
   * members.
   */
  readonly observers: readonly ObserverView[];
  /** In a large cluster, the nodes that responded, grouped by their view. */
  readonly groups?: readonly ObserverGroup[] | undefined;
  /** Who cannot dial whom, among the nodes that responded. */
  readonly brokenLinks: readonly BrokenLinks[];
}

/** A node's latest contacts, newest first. Its size does not depend on the cluster's. */
export interface GossipActivity {
  readonly exchanges: readonly ExchangeView[];
  readonly probes: readonly ProbeView[];
  /** The threshold in force. A node raises it after a stall of its own. */
  readonly suspectPhi: number;
}

export interface ExchangeView {
  readonly peer: string;
  readonly ageMs: number;
  /** Whether the peer started it. */
  readonly inbound: boolean;
  /** How many nodes' newer states went in each direction. */
  readonly received: number;
  readonly sent: number;
  readonly tookMs?: number | undefined;
  /** An error code, or empty. */
  readonly error: string;
}

export interface ProbeView {
  readonly peer: string;
  readonly ageMs: number;
  readonly alive: boolean;
  /** After a failed direct probe: the nodes that reached the peer, or else all that tried. */
  readonly helpers: readonly string[];
}

/** Nodes that have the same liveness view. */
export interface ObserverGroup {
  readonly observers: readonly string[];
  /** The packed state of each of the view's `nodes`. */
  readonly liveness: Uint8Array;
}

export interface ObserverView {
  readonly node: string;
  readonly sees: Readonly<Record<string, LivenessState>> | undefined;
}

/** Returns how an observer sees a node. A node's name may be that of a member of every object. */
export function seenBy({ sees }: ObserverView, name: string): LivenessState | undefined {
  return sees !== undefined && Object.hasOwn(sees, name) ? sees[name] : undefined;
}

/** Groups the nodes that responded by their view, the most common view first. */
export function observerGroups({ nodes, observers, groups }: GossipView): readonly ObserverGroup[] {
  if (groups !== undefined) return groups;
  const found = new Map<string, { observers: string[]; liveness: Uint8Array }>();
  for (const { node, sees } of observers) {
    if (sees === undefined) continue;
    const liveness = packLiveness(nodes.map(({ name }) => seenBy({ node, sees }, name) ?? 'up'));
    const group = found.getOrInsert(liveness.join(), { observers: [], liveness });
    group.observers.push(node);
  }
  return [...found.values()].sort((a, b) => b.observers.length - a.observers.length);
}

/** Lists each node's view by name. A view is built when it is first read. */
export function observersOf(view: GossipView): readonly ObserverView[] {
  const { nodes, groups } = view;
  if (groups === undefined || view.observers.length > 0) return view.observers;
  const readers = new Map<string, () => ObserverView['sees']>();
  for (const { observers, liveness } of groups) {
    let sees: ObserverView['sees'];
    const read = (): ObserverView['sees'] =>
      (sees ??= Object.fromEntries(nodes.map(({ name }, at) => [name, livenessAt(liveness, at)])));
    for (const name of observers) readers.set(name, read);
  }
  return nodes.map(({ name }) => ({
    node: name,
    get sees() {
      return readers.get(name)?.();
    },
  }));
}

/** Returns the names of the nodes that did not respond. */
export function silentObservers({ nodes, observers, groups }: GossipView): readonly string[] {
  if (groups === undefined) return observers.flatMap(({ node, sees }) => (sees ? [] : node));
  const responded = new Set(groups.flatMap((group) => group.observers));
  return nodes.map(({ name }) => name).filter((name) => !responded.has(name));
}
