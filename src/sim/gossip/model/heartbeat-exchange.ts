import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import { FACT } from '../../../node/membership/fact-names.js';
import {
  deltaBytes,
  digestBytes,
  GOSSIP_ENVELOPE_BYTES,
} from '../../../node/membership/gossip-size.js';
import { helloOf } from '../gossip-members.js';
import type { HeartbeatList } from './heartbeat-list.js';
import type { PairTable } from './pair-table.js';

/** A heartbeat after a day of uptime, because larger numbers take more bytes on the wire. */
const LATE_HEARTBEAT = 100_000;
const BUDGET_BYTES = GOSSIP_LIMITS.messageBytes - GOSSIP_ENVELOPE_BYTES;

const { nodeId, boot, nonce } = helloOf(1);
/** Sizes of one digest and one delta, for a node that publishes its store sequence every second. */
const DIGEST_BYTES = digestBytes({ nodeId, boot, version: LATE_HEARTBEAT });
const DELTA_BYTES = deltaBytes({
  nodeId,
  boot,
  nonce,
  heartbeat: LATE_HEARTBEAT,
  facts: [{ name: FACT.sequence, value: String(1_000_000), version: LATE_HEARTBEAT }],
});

/** Digests that fit in one message. */
const MAX_DIGESTS = Math.floor(BUDGET_BYTES / DIGEST_BYTES);

/** One side of an exchange: its node and the rotation of its messages, as in `GossipTurn`. */
export interface Side {
  readonly node: number;
  readonly rotation: number;
}

/** Maximum digests or deltas per message in a cluster of this size. */
export function listCapacity(nodes: number): number {
  return Math.min(nodes, MAX_DIGESTS);
}

/** Size of a message with this many digests and deltas. */
export function messageBytes(digests: number, deltas: number): number {
  return GOSSIP_ENVELOPE_BYTES + digests * DIGEST_BYTES + deltas * DELTA_BYTES;
}

/**
 * Models `makeDigests` when only heartbeats change. Lists the whole table, or the sender and a
 * rotating subset.
 */
export function putDigests(pairs: PairTable, { node, rotation }: Side, into: HeartbeatList): void {
  const { nodes, heartbeats } = pairs;
  const row = node * nodes;
  const max = listCapacity(nodes);
  const complete = nodes <= max;
  if (!complete) into.add(node, heartbeats[row + node]!);
  let place = complete ? 0 : rotation % nodes;
  for (let seen = 0; seen < nodes && into.count < max; seen++) {
    const other = atPlace(place, node);
    if (complete || other !== node) into.add(other, heartbeats[row + other]!);
    place = place + 1 === nodes ? 0 : place + 1;
  }
}

/**
 * The node at a position in the table of `self`, which lists `self` first and then the others by
 * number.
 */
function atPlace(place: number, self: number): number {
  if (place === 0) return self;
  return place <= self ? place - 1 : place;
}

/**
 * Models `replyToDigests`. One message carries deltas for entries that are newer here and requests
 * for those that are newer on the peer.
 */
export function putReply(
  pairs: PairTable,
  { node, rotation }: Side,
  { received, deltaRequests, deltas, wanted }: ReplyLists,
): void {
  const { nodes, heartbeats } = pairs;
  const row = node * nodes;
  deltaRequests.count = 0;
  const lacking = deltas; // `deltas` is scratch space here. It is filled below, once the number of requests is known.
  for (let i = 0; i < received.count; i++) {
    const other = received.nodes[i]!;
    const known = heartbeats[row + other]!;
    if (known > received.heartbeats[i]!) deltaRequests.add(other, known);
    else if (known < received.heartbeats[i]!) lacking.add(other, known);
  }
  const complete = received.count === nodes;
  takeRotated(lacking, complete ? rotation : 0, {
    max: Math.floor(BUDGET_BYTES / 2 / DIGEST_BYTES),
    into: wanted,
  });
  lacking.count = 0;
  pack(
    deltaRequests,
    { node, rotation },
    { left: BUDGET_BYTES - wanted.count * DIGEST_BYTES, into: deltas },
  );
}

export interface ReplyLists {
  readonly received: HeartbeatList;
  /** Scratch space. */
  readonly deltaRequests: HeartbeatList;
  readonly deltas: HeartbeatList;
  readonly wanted: HeartbeatList;
}

/** Models `deltasFor`: deltas for the requested entries that are newer here. */
export function putWanted(
  pairs: PairTable,
  { node, rotation }: Side,
  { wanted, deltaRequests, deltas }: Pick<ReplyLists, 'wanted' | 'deltaRequests' | 'deltas'>,
): void {
  const row = node * pairs.nodes;
  deltaRequests.count = 0;
  for (let i = 0; i < wanted.count; i++) {
    const other = wanted.nodes[i]!;
    const known = pairs.heartbeats[row + other]!;
    if (known > wanted.heartbeats[i]!) deltaRequests.add(other, known);
  }
  pack(deltaRequests, { node, rotation }, { left: BUDGET_BYTES, into: deltas });
}

/** Models `packDeltas`: the sender's heartbeat first, then as many others as fit, in rotation. */
function pack(
  deltaRequests: HeartbeatList,
  { node, rotation }: Side,
  { left, into }: { readonly left: number; readonly into: HeartbeatList },
): void {
  let max = Math.floor(left / DELTA_BYTES);
  let others = 0;
  for (let i = 0; i < deltaRequests.count; i++) {
    if (deltaRequests.nodes[i] === node) {
      if (max > 0) into.add(node, deltaRequests.heartbeats[i]!);
      max -= 1;
    } else {
      deltaRequests.nodes[others] = deltaRequests.nodes[i]!;
      deltaRequests.heartbeats[others] = deltaRequests.heartbeats[i]!;
      others += 1;
    }
  }
  deltaRequests.count = others;
  takeRotated(deltaRequests, rotation, { max, into });
}

function takeRotated(
  list: HeartbeatList,
  rotation: number,
  { max, into }: { readonly max: number; readonly into: HeartbeatList },
): void {
  let at = list.count === 0 ? 0 : rotation % list.count;
  for (let left = Math.min(max, list.count); left > 0; left--) {
    into.add(list.nodes[at]!, list.heartbeats[at]!);
    at = at + 1 === list.count ? 0 : at + 1;
  }
}
