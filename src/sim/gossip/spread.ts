import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { factOf, stateFact } from '../../node/membership/endpoint-state.js';
import { EndpointTable } from '../../node/membership/endpoint-table.js';
import { FACT } from '../../node/membership/fact-names.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  makeDigests,
} from '../../node/membership/gossip.js';
import { selectPeers } from '../../node/membership/peer-selection.js';
import { Prng } from '../../stdx/prng.js';
import { idOf } from './gossip-members.js';
import type { LivenessScenario } from './liveness-run.js';
import { steadyEndpoint } from './steady-endpoint.js';

/** The result of an exchange for both sides, applied at the end of the round. */
type Effect = () => void;

const UPDATE = '2';
const ORIGIN = 0;
/** Far more rounds than any update needs if it spreads at all. */
const MAX_ROUNDS = 1_000;

/**
 * Counts the rounds until one node's update reaches every node, using production digests, deltas
 * and peer selection.
 *
 * Rounds are synchronous: each node exchanges with three peers, using its state from the start of
 * the round. Real nodes stagger their rounds and are faster. Any of an exchange's three messages
 * may be lost. Each table holds only its own node and the updated one. State changes have priority,
 * so other entries would not affect the result.
 */
export function roundsToReachAll({ nodes, loss, seed }: LivenessScenario): number {
  const prng = Prng.named(`gossip ${nodes} ${loss} ${seed}`);
  const tables = sparseTables(nodes);
  const byId = new Map(tables.map((table) => [table.selfId, table]));
  const live = [...byId.keys()];
  for (let round = 1; round < MAX_ROUNDS; round++) {
    const effects: Effect[] = [];
    for (const a of tables) {
      const peers = selectPeers({ live, down: [], seeds: [] }, GOSSIP_LIMITS.fanout, (bound) =>
        prng.int(bound),
      );
      for (const peer of peers) {
        const b = byId.get(peer);
        if (b !== undefined && b !== a) effects.push(exchange([a, b], round, { prng, loss }));
      }
    }
    for (const effect of effects) effect();
    if (tables.every(hasUpdate)) return round;
  }
  return MAX_ROUNDS;
}

/** Tables that hold only their own node and node 0, which has just changed its epoch. */
function sparseTables(nodes: number): readonly EndpointTable[] {
  const before = steadyEndpoint(ORIGIN, 1);
  const tables = Array.from({ length: nodes }, (_, node) => {
    const table = new EndpointTable(steadyEndpoint(node, 0));
    // Tables admit only the origin, so no other node's state spreads.
    table.admitOnly(new Set([before.nodeId]));
    if (node !== ORIGIN) applyDeltas(table, [before], -Infinity);
    return table;
  });
  tables[ORIGIN]?.setSelf(stateFact(before, FACT.epoch, UPDATE), 0);
  return tables;
}

function hasUpdate(table: EndpointTable): boolean {
  const known = table.get(idOf(ORIGIN));
  return known !== undefined && factOf(known, FACT.epoch) === UPDATE;
}

function exchange(
  [a, b]: readonly [EndpointTable, EndpointTable],
  round: number,
  { prng, loss }: { readonly prng: Prng; readonly loss: number },
): Effect {
  const lost = (): boolean => prng.nextFloat() < loss;
  const turn = { rotation: prng.nextU32(), round };
  if (lost()) return () => undefined;
  const reply = replyToDigests(b, { ...makeDigests(a, turn), from: a.selfId }, turn);
  if (lost()) return () => undefined;
  const last = lost() ? [] : deltasFor(a, reply.wanted, turn);
  return () => {
    applyDeltas(a, reply.deltas, round);
    applyDeltas(b, last, round);
  };
}
