import type { EndpointDelta, EndpointFact } from '../../core/messages.js';
import { versionOf, type EndpointState } from './endpoint-state.js';
import type { EndpointTable } from './endpoint-table.js';
import { isVolatileFact } from './fact-names.js';
import { deltaBytes, deltaHeadBytes, factBytes } from './gossip-size.js';

/** A request to send an endpoint's state newer than version `after`. Zero means the whole state. */
export interface DeltaRequest {
  readonly state: EndpointState;
  readonly after: number;
}

interface PackingOptions {
  readonly rotation: number;
  readonly round: number;
  readonly budgetBytes: number;
}

/**
 * Packs as many deltas as fit the budget. The priority is local state, recent changes, other
 * changes, then heartbeats, with rotation inside each class.
 */
export function packDeltas(
  table: EndpointTable,
  deltaRequests: readonly DeltaRequest[],
  { rotation, round, budgetBytes }: PackingOptions,
): readonly EndpointDelta[] {
  const rank = ({ state, after }: DeltaRequest): number => {
    if (state.nodeId === table.selfId) return 0;
    if (!hasStateAfter(state, after)) return 3;
    return table.isHot(state.nodeId, round) ? 1 : 2;
  };
  const packed: EndpointDelta[] = [];
  let left = budgetBytes;
  for (const request of inTurn(deltaRequests, rotation, rank)) {
    const delta = deltaWithin(request, left);
    if (delta === undefined) continue;
    packed.push(delta);
    left -= deltaBytes(delta);
  }
  return packed;
}

/** Orders the requests by rank, starting each rank at a rotating offset. */
function inTurn(
  deltaRequests: readonly DeltaRequest[],
  rotation: number,
  rank: (request: DeltaRequest) => number,
): readonly DeltaRequest[] {
  const ranks: DeltaRequest[][] = [[], [], [], []];
  for (const request of deltaRequests) ranks[rank(request)]!.push(request);
  const ordered: DeltaRequest[] = [];
  for (const peers of ranks) {
    const start = peers.length === 0 ? 0 : rotation % peers.length;
    for (let i = start; i < peers.length; i++) ordered.push(peers[i]!);
    for (let i = 0; i < start; i++) ordered.push(peers[i]!);
  }
  return ordered;
}

function hasStateAfter(state: EndpointState, after: number): boolean {
  return (
    after === 0 || state.facts.some((fact) => fact.version > after && !isVolatileFact(fact.name))
  );
}

/**
 * Returns as much of the state after version `after` as fits, in version order, or undefined if
 * nothing fits. The heartbeat is sent as zero unless all earlier facts are included. Otherwise the
 * receiver would treat an incomplete version as complete.
 */
function deltaWithin(
  { state, after }: DeltaRequest,
  budgetBytes: number,
): EndpointDelta | undefined {
  const { nodeId, boot, nonce, heartbeat } = state;
  let left = budgetBytes - deltaHeadBytes(state);
  if (left < 0) return undefined;
  const facts: EndpointFact[] = [];
  let cut = Infinity;
  for (const fact of state.facts) {
    if (fact.version <= after) continue;
    left -= factBytes(fact);
    if (left < 0) {
      cut = fact.version;
      break;
    }
    facts.push(fact);
  }
  const sent = heartbeat < cut ? heartbeat : 0;
  if (facts.length === 0 && sent <= after && cut !== Infinity) return undefined;
  if (versionOf(state) <= after) return undefined;
  return { nodeId, boot, nonce, heartbeat: sent, facts };
}
