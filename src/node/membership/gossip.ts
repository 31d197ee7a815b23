import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { EndpointDelta, EndpointDigest, EndpointFact } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { assert } from '../../stdx/assert.js';
import { packDeltas, type DeltaRequest } from './delta-packing.js';
import { factsTagOf, type EndpointState } from './endpoint-state.js';
import type { EndpointChange, EndpointTable } from './endpoint-table.js';
import { digestBytes, GOSSIP_ENVELOPE_BYTES } from './gossip-size.js';

/**
 * Scuttlebutt reconciliation (van Renesse et al., 2008), as in Cassandra's gossip. Digests list the
 * known version of each endpoint. Deltas carry newer state in version order, so knowing a version
 * implies knowing all earlier ones. Deltas that do not fit go in later messages: state changes
 * first, the rest by rotation.
 *
 * Unlike there, a digest can stand for a delta: see `heartbeatsIn`.
 */

/** A message's starting offset in the table, and its round. */
export interface GossipTurn {
  /** Any non-negative integer. A new value for each message prevents starvation. */
  readonly rotation: number;
  readonly round: number;
  /** Message size limit. Defaults to `GOSSIP_LIMITS.messageBytes`. */
  readonly budgetBytes?: number | undefined;
}

export interface Digests {
  readonly digests: readonly EndpointDigest[];
  /** False if the digests cover only part of the table. */
  readonly complete: boolean;
}

/**
 * The reply to digests: deltas that the peer lacks, and digests for the endpoints on which this
 * node is behind.
 */
export interface DigestReply {
  readonly deltas: readonly EndpointDelta[];
  readonly wanted: readonly EndpointDigest[];
}

export interface AppliedDeltas {
  readonly changes: readonly EndpointChange[];
  /** Deltas about this node. They matter only if they conflict with its identity. */
  readonly aboutSelf: readonly EndpointDelta[];
  /** States of nodes that the table does not admit. */
  readonly unknown: readonly EndpointDelta[];
  /** Number of deltas ignored because they violate the protocol. */
  readonly malformed: number;
}

/**
 * Returns digests of the whole table. If they exceed the budget, it returns the recent changes and
 * a rotating part of the rest.
 */
export function makeDigests(table: EndpointTable, turn: GossipTurn): Digests {
  const digests = table.digests();
  const budget = budgetOf(turn);
  const bytes = digests.reduce((sum, digest) => sum + digestBytes(digest), 0);
  if (bytes <= budget) return { digests, complete: true };
  const rotated = rotate(digests, turn.rotation);
  const urgent = ({ nodeId }: EndpointDigest): boolean =>
    nodeId === table.selfId || table.isHot(nodeId, turn.round);
  const ordered = [...rotated.filter(urgent), ...rotated.filter((digest) => !urgent(digest))];
  return { digests: takeDigests(ordered, budget), complete: false };
}

/**
 * Returns the new heartbeats of the endpoints whose facts both sides know equally well. These are
 * exactly the deltas that a request would fetch, so idle nodes need no third step.
 */
export function heartbeatsIn(
  table: EndpointTable,
  digests: readonly EndpointDigest[],
): readonly EndpointDelta[] {
  const deltas: EndpointDelta[] = [];
  for (const { nodeId, boot, version, factsTag } of digests) {
    const known = factsTag === undefined ? undefined : table.get(nodeId);
    if (known?.boot === boot && version > known.heartbeat && factsTag === factsTagOf(known))
      deltas.push({ nodeId, boot, nonce: known.nonce, heartbeat: version, facts: [] });
  }
  return deltas;
}

/**
 * Builds a one-message reply with the deltas that the peer lacks and requests for the peer's newer
 * state.
 */
export function replyToDigests(
  table: EndpointTable,
  received: Digests & { readonly from: NodeId },
  turn: GossipTurn,
): DigestReply {
  const wanted: EndpointDigest[] = [];
  const deltaRequests: DeltaRequest[] = [];
  let matched = 0;
  for (const digest of received.digests) {
    const known = table.digestOf(digest.nodeId);
    if (known === undefined) {
      // Request an unknown sender's state too. It is not stored, but its epoch is useful.
      if (table.admits(digest.nodeId) || digest.nodeId === received.from)
        wanted.push({ nodeId: digest.nodeId, boot: 0, version: 0 });
      continue;
    }
    matched += 1;
    const order = compareDigests(known, digest);
    if (order > 0) deltaRequests.push(deltaRequestFor(table, digest));
    else if (order < 0) wanted.push(known);
  }
  if (matched < table.size)
    for (const state of unmentioned(table, received, turn)) deltaRequests.push({ state, after: 0 });
  const budget = budgetOf(turn);
  // Partial digests arrive already rotated, with urgent entries first.
  const inTurn = received.complete ? rotate(wanted, turn.rotation) : wanted;
  const requested = takeDigests(inTurn, budget / 2);
  const requestedBytes = requested.reduce((sum, digest) => sum + digestBytes(digest), 0);
  const packing = { ...turn, budgetBytes: budget - requestedBytes };
  return { deltas: packDeltas(table, deltaRequests, packing), wanted: requested };
}

/** Returns the requested deltas that this node can supply. */
export function deltasFor(
  table: EndpointTable,
  wanted: readonly EndpointDigest[],
  turn: GossipTurn,
): readonly EndpointDelta[] {
  const deltaRequests = wanted
    .filter((digest) => {
      const known = table.digestOf(digest.nodeId);
      return known !== undefined && compareDigests(known, digest) > 0;
    })
    .map((digest) => deltaRequestFor(table, digest));
  return packDeltas(table, deltaRequests, { ...turn, budgetBytes: budgetOf(turn) });
}

/** Merges received deltas. The result does not depend on the order of deltas or messages. */
export function applyDeltas(
  table: EndpointTable,
  deltas: readonly EndpointDelta[],
  round: number,
): AppliedDeltas {
  const changes: EndpointChange[] = [];
  const aboutSelf: EndpointDelta[] = [];
  const unknown: EndpointDelta[] = [];
  let malformed = 0;
  for (const delta of deltas) {
    if (!isWellFormed(delta)) malformed += 1;
    else if (delta.nodeId === table.selfId) aboutSelf.push(delta);
    else if (!table.admits(delta.nodeId)) unknown.push(delta);
    else {
      const change = table.merge(delta, round);
      if (change !== undefined) changes.push(change);
    }
  }
  return { changes, aboutSelf, unknown, malformed };
}

/** Positive if `a` is newer than `b`. */
function compareDigests(a: EndpointDigest, b: EndpointDigest): number {
  return a.boot - b.boot || a.version - b.version;
}

/**
 * Selects the state newer than the digest, or the whole state if the digest is from an earlier
 * boot.
 */
function deltaRequestFor(table: EndpointTable, digest: EndpointDigest): DeltaRequest {
  const state = table.get(digest.nodeId);
  assert(state !== undefined, 'the requested state is in the table');
  return { state, after: state.boot === digest.boot ? digest.version : 0 };
}

/**
 * Returns the states to push that the peer's digests omit. If the digests are partial, the peer may
 * already have them, so only recent changes are pushed.
 */
function unmentioned(table: EndpointTable, received: Digests, turn: GossipTurn): EndpointState[] {
  const named = new Set(received.digests.map((digest) => digest.nodeId));
  return table
    .states()
    .filter(({ nodeId }) => !named.has(nodeId))
    .filter(({ nodeId }) => received.complete || table.isHot(nodeId, turn.round));
}

function takeDigests(digests: readonly EndpointDigest[], budget: number): EndpointDigest[] {
  const taken: EndpointDigest[] = [];
  let left = budget;
  for (const digest of digests) {
    left -= digestBytes(digest);
    if (left < 0) break;
    taken.push(digest);
  }
  return taken;
}

function rotate<T>(items: readonly T[], rotation: number): readonly T[] {
  const start = items.length === 0 ? 0 : rotation % items.length;
  return [...items.slice(start), ...items.slice(0, start)];
}

function budgetOf(turn: GossipTurn): number {
  return (turn.budgetBytes ?? GOSSIP_LIMITS.messageBytes) - GOSSIP_ENVELOPE_BYTES;
}

function isWellFormed({ boot, heartbeat, facts }: EndpointDelta): boolean {
  return (
    isCount(boot) &&
    isCount(heartbeat) &&
    facts.length <= GOSSIP_LIMITS.facts &&
    facts.every(isWellFormedFact)
  );
}

function isWellFormedFact({ name, value, version }: EndpointFact): boolean {
  return (
    isCount(version) &&
    name.length <= GOSSIP_LIMITS.factBytes &&
    value.length <= GOSSIP_LIMITS.factBytes
  );
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
