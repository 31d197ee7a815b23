import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { EndpointDelta, EndpointFact } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { assert } from '../../stdx/assert.js';

/**
 * The known state of one endpoint, represented as a complete delta. Facts have unique names and are
 * sorted by version. The endpoint versions heartbeats and facts with one counter, so the highest
 * version shows how much of a boot is known.
 */
export type EndpointState = EndpointDelta;

/** Identifies one boot of an endpoint. */
export interface Incarnation {
  readonly nodeId: NodeId;
  readonly boot: number;
  readonly nonce: string;
}

/** Returns an endpoint's initial state, with no heartbeat or facts. */
export function newEndpoint({ nodeId, boot, nonce }: Incarnation): EndpointState {
  return { nodeId, boot, nonce, heartbeat: 0, facts: [] };
}

/** Returns the endpoint's highest known version, including the heartbeat, or zero. */
export function versionOf(state: EndpointState): number {
  return Math.max(state.heartbeat, factsVersionOf(state));
}

export function factsVersionOf(state: EndpointState): number {
  return state.facts.at(-1)?.version ?? 0;
}

/** Returns 30 bits that change with each new fact. They also depend on the nonce, so a clone has others. */
export function factsTagOf(state: EndpointState): number {
  let hash = 0;
  for (let i = 0; i < state.nonce.length; i++)
    hash = Math.imul(hash ^ state.nonce.charCodeAt(i), 0x0100_0193);
  return (hash + factsVersionOf(state)) & 0x3fff_ffff;
}

/** Returns a fact's value, or undefined if the endpoint has not published it. */
export function factOf(state: EndpointState, name: string): string | undefined {
  return state.facts.find((fact) => fact.name === name)?.value;
}

/** Returns the local state with its heartbeat advanced. */
export function beat(own: EndpointState): EndpointState {
  return { ...own, heartbeat: versionOf(own) + 1 };
}

/** Returns the local state with a fact updated, or the same object if the value is unchanged. */
export function stateFact(own: EndpointState, name: string, value: string): EndpointState {
  assert(
    name.length <= GOSSIP_LIMITS.factBytes && value.length <= GOSSIP_LIMITS.factBytes,
    `the fact ${name} is too long for gossip`,
  );
  if (factOf(own, name) === value) return own;
  const others = own.facts.filter((fact) => fact.name !== name);
  assert(others.length < GOSSIP_LIMITS.facts, 'an endpoint has too many facts');
  return { ...own, facts: [...others, { name, value, version: versionOf(own) + 1 }] };
}

/**
 * Orders the incarnations of one endpoint by boot. Clones share a boot and are ordered by nonce,
 * which is arbitrary but deterministic.
 */
export function compareIncarnations(a: Incarnation, b: Incarnation): number {
  if (a.boot !== b.boot) return a.boot - b.boot;
  if (a.nonce === b.nonce) return 0;
  return a.nonce < b.nonce ? -1 : 1;
}

/**
 * Merges two states of one endpoint. The merge is commutative, associative and idempotent. A later
 * incarnation replaces the whole state. Within an incarnation, the later heartbeat and the later
 * version of each fact win. Returns `a` itself if `b` adds nothing.
 */
export function mergeEndpoints(a: EndpointState, b: EndpointState): EndpointState {
  assert(a.nodeId === b.nodeId, 'merged states belong to the same endpoint');
  const order = compareIncarnations(a, b);
  if (order !== 0) return order > 0 ? a : { ...b, facts: mergeFacts([], b.facts) };
  const facts = mergeFacts(a.facts, b.facts);
  if (b.heartbeat <= a.heartbeat && facts === a.facts) return a;
  const { nodeId, boot, nonce } = a;
  return { nodeId, boot, nonce, heartbeat: Math.max(a.heartbeat, b.heartbeat), facts };
}

function mergeFacts(
  known: readonly EndpointFact[],
  received: readonly EndpointFact[],
): readonly EndpointFact[] {
  // Most deltas carry only a heartbeat or one fact, so a linear search is cheaper than a map.
  let merged: EndpointFact[] | undefined;
  for (const fact of received) {
    const facts: readonly EndpointFact[] = merged ?? known;
    const at = facts.findIndex((one) => one.name === fact.name);
    if (at >= 0 && !isNewer(fact, facts[at]!)) continue;
    merged ??= [...known];
    if (at < 0) merged.push(fact);
    else merged[at] = fact;
  }
  return merged?.sort(byVersion) ?? known;
}

/**
 * An endpoint never uses one version for two values. Values are compared only to make the order
 * total.
 */
function isNewer(fact: EndpointFact, old: EndpointFact): boolean {
  return fact.version !== old.version ? fact.version > old.version : fact.value > old.value;
}

function byVersion(a: EndpointFact, b: EndpointFact): number {
  return a.version - b.version || (a.name < b.name ? -1 : 1);
}
