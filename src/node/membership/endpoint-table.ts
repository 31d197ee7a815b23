import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { EndpointDelta, EndpointDigest, EndpointFact } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { assert } from '../../stdx/assert.js';
import {
  compareIncarnations,
  factsTagOf,
  factsVersionOf,
  mergeEndpoints,
  newEndpoint,
  versionOf,
  type EndpointState,
} from './endpoint-state.js';
import { isVolatileFact } from './fact-names.js';

/**
 * Entries are updated in place because they change several times a second. The values in them are
 * immutable.
 */
interface Entry {
  state: EndpointState;
  digest: EndpointDigest;
  /** Round in which the state last changed in this table, ignoring heartbeats. */
  changedRound: number;
}

/** The effect of a delta on the table. */
export interface EndpointChange {
  readonly before: EndpointState | undefined;
  readonly after: EndpointState;
  /** True for a new or first-seen incarnation. */
  readonly started: boolean;
  /** True if the heartbeat advanced, or a new incarnation has one. */
  readonly beat: boolean;
  /** Facts that are new or have a new value. */
  readonly facts: readonly EndpointFact[];
}

/**
 * The gossip state of the local node and of all admitted nodes. Gossip alone cannot add other
 * nodes, and only `setSelf` changes the local entry.
 */
export class EndpointTable {
  readonly #entries = new Map<NodeId, Entry>();
  readonly selfId: NodeId;
  #admitted: ReadonlySet<NodeId> = new Set();

  constructor(self: EndpointState) {
    this.selfId = self.nodeId;
    this.#put(self, 0);
  }

  get size(): number {
    return this.#entries.size;
  }

  self(): EndpointState {
    const own = this.#entries.get(this.selfId);
    assert(own !== undefined, 'a table always holds its own endpoint');
    return own.state;
  }

  setSelf(state: EndpointState, round: number): void {
    assert(state.nodeId === this.selfId, 'the local state has the local node id');
    const changedFacts = newFacts(state.facts, this.self().facts);
    const matters = changedFacts.some((fact) => !isVolatileFact(fact.name));
    const changedRound = matters ? round : this.changedRound(this.selfId);
    this.#put(state, changedRound);
  }

  /** Sets the admitted nodes and drops the state of all others. */
  admitOnly(ids: ReadonlySet<NodeId>): void {
    this.#admitted = ids;
    for (const id of this.#entries.keys()) if (!this.admits(id)) this.#entries.delete(id);
  }

  admits(id: NodeId): boolean {
    return id === this.selfId || this.#admitted.has(id);
  }

  get(id: NodeId): EndpointState | undefined {
    return this.#entries.get(id)?.state;
  }

  states(): readonly EndpointState[] {
    return [...this.#entries.values()].map((entry) => entry.state);
  }

  /** Returns the known boot and version of each endpoint. */
  digests(): readonly EndpointDigest[] {
    return [...this.#entries.values()].map((entry) => entry.digest);
  }

  digestOf(id: NodeId): EndpointDigest | undefined {
    return this.#entries.get(id)?.digest;
  }

  /**
   * Returns the round in which a node's state last changed in this table, or `-Infinity` for an
   * unknown node.
   */
  changedRound(id: NodeId): number {
    return this.#entries.get(id)?.changedRound ?? -Infinity;
  }

  /** Whether a node's state changed recently enough to be sent with priority. */
  isHot(id: NodeId, round: number): boolean {
    return round - this.changedRound(id) < GOSSIP_LIMITS.hotRounds;
  }

  /** Merges a delta for an admitted node. Returns undefined if it adds nothing. */
  merge(delta: EndpointDelta, round: number): EndpointChange | undefined {
    assert(delta.nodeId !== this.selfId, 'only the local node sets its facts');
    assert(this.admits(delta.nodeId), 'a table keeps only the nodes it admits');
    const entry = this.#entries.get(delta.nodeId);
    const before = entry?.state;
    const after = mergeEndpoints(before ?? newEndpoint(delta), delta);
    if (after === before) return undefined;
    const change = describe(before, after);
    const hasChanged = change.started || change.facts.some((fact) => !isVolatileFact(fact.name));
    this.#put(after, hasChanged ? round : (entry?.changedRound ?? -Infinity));
    return change;
  }

  #put(state: EndpointState, changedRound: number): void {
    const { nodeId, boot } = state;
    // A node that takes writes has a new fact for each heartbeat, so its tag would rarely match.
    const factsTag = state.heartbeat > factsVersionOf(state) + 1 ? factsTagOf(state) : undefined;
    const digest = { nodeId, boot, version: versionOf(state), factsTag };
    const entry = this.#entries.get(nodeId);
    if (entry === undefined) {
      this.#entries.set(nodeId, { state, digest, changedRound });
      return;
    }
    entry.state = state;
    entry.digest = digest;
    entry.changedRound = changedRound;
  }
}

function describe(before: EndpointState | undefined, after: EndpointState): EndpointChange {
  const started = before === undefined || compareIncarnations(after, before) > 0;
  return {
    before,
    after,
    started,
    beat: after.heartbeat > (started ? 0 : before.heartbeat),
    facts: newFacts(after.facts, started ? [] : before.facts),
  };
}

function newFacts(
  after: readonly EndpointFact[],
  before: readonly EndpointFact[],
): readonly EndpointFact[] {
  if (after === before) return [];
  return after.filter((fact) => !before.some((known) => known.version === fact.version));
}
