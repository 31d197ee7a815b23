import { describe, expect, it } from 'vitest';
import type { EndpointState } from '../../../../../src/node/membership/endpoint-state.js';
import { EndpointTable } from '../../../../../src/node/membership/endpoint-table.js';
import { FACT } from '../../../../../src/node/membership/fact-names.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  makeDigests,
  type GossipTurn,
} from '../../../../../src/node/membership/gossip.js';
import { gossipBytes } from '../../../../../src/node/membership/gossip-size.js';
import { helloOf, idOf } from '../../../../../src/sim/gossip/gossip-members.js';
import {
  listCapacity,
  messageBytes,
  putReply,
  putDigests,
  putWanted,
} from '../../../../../src/sim/gossip/model/heartbeat-exchange.js';
import { HeartbeatList } from '../../../../../src/sim/gossip/model/heartbeat-list.js';
import { PairTable } from '../../../../../src/sim/gossip/model/pair-table.js';
import { Prng } from '../../../../../src/stdx/prng.js';

/**
 * The heartbeat of a node that has run for a day. It is even, leaving room for a fact's version
 * before it.
 */
const LATE = 100_000;
/** A round late enough that no state counts as recent. */
const ROUND = 500;

/** The two peers and the heartbeat that each knows for every node. */
interface Case {
  readonly nodes: number;
  readonly a: number;
  readonly b: number;
  readonly known: (observer: number, other: number) => number;
  readonly rotations: readonly [digests: number, answer: number, last: number];
}

/** What both peers know after an exchange, and the sizes of the three messages. */
interface Outcome {
  readonly a: readonly number[];
  readonly b: readonly number[];
  readonly bytes: readonly number[];
}

/** `lead` is the number of rounds by which one peer's table is ahead of the other's. */
function scenarioOf(nodes: number, seed: number, lead = 0): Case {
  const prng = Prng.named(`exchange ${nodes} ${seed}`);
  const [a = 0, b = 1] = prng.shuffle(Array.from({ length: nodes }, (_, i) => i));
  const ages = new Map<number, number>();
  for (let pair = 0; pair < nodes * nodes; pair++) {
    const observer = Math.floor(pair / nodes);
    if (observer === a) ages.set(pair, prng.int(4) + Math.max(0, -lead));
    if (observer === b) ages.set(pair, prng.int(4) + Math.max(0, lead));
  }
  return {
    nodes,
    a,
    b,
    known: (observer, other) =>
      observer === other ? LATE : LATE - 2 * (ages.get(observer * nodes + other) ?? 0),
    rotations: [prng.nextU32(), prng.nextU32(), prng.nextU32()],
  };
}

function byProduction({ nodes, a, b, known, rotations }: Case): Outcome {
  const ids = new Set(Array.from({ length: nodes }, (_, node) => idOf(node)));
  const [tableA, tableB] = [a, b].map((observer) => {
    const table = new EndpointTable(stateOf(observer, known(observer, observer)));
    table.admitOnly(ids);
    const others = Array.from({ length: nodes }, (_, other) => other).filter((o) => o !== observer);
    applyDeltas(
      table,
      others.map((other) => stateOf(other, known(observer, other))),
      0,
    );
    return table;
  }) as [EndpointTable, EndpointTable]; // Two observers make two tables.
  const turn = (message: 0 | 1 | 2): GossipTurn => ({ rotation: rotations[message], round: ROUND });
  const digests = makeDigests(tableA, turn(0));
  const response = replyToDigests(tableB, { ...digests, from: idOf(a) }, turn(1));
  applyDeltas(tableA, response.deltas, ROUND);
  const last = deltasFor(tableA, response.wanted, turn(2));
  applyDeltas(tableB, last, ROUND);
  const knownTo = (table: EndpointTable): number[] =>
    [...ids].map((id) => table.get(id)?.heartbeat ?? 0);
  return {
    a: knownTo(tableA),
    b: knownTo(tableB),
    bytes: [
      gossipBytes(digests.digests, []),
      gossipBytes(response.wanted, response.deltas),
      gossipBytes([], last),
    ],
  };
}

function stateOf(node: number, heartbeat: number): EndpointState {
  const { nodeId, boot, nonce } = helloOf(node);
  const sequence = { name: FACT.sequence, value: '1000000', version: heartbeat - 1 };
  return { nodeId, boot, nonce, heartbeat, facts: [sequence] };
}

function byModel({ nodes, a, b, known, rotations }: Case): Outcome {
  const pairs = new PairTable(nodes);
  for (const observer of [a, b])
    for (let other = 0; other < nodes; other++)
      pairs.heartbeats[observer * nodes + other] = known(observer, other);
  const list = (): HeartbeatList => new HeartbeatList(listCapacity(nodes));
  const [received, deltaRequests, deltas, wanted, last] = [list(), list(), list(), list(), list()];
  putDigests(pairs, { node: a, rotation: rotations[0] }, received);
  putReply(pairs, { node: b, rotation: rotations[1] }, { received, deltaRequests, deltas, wanted });
  apply(pairs, a, deltas);
  putWanted(pairs, { node: a, rotation: rotations[2] }, { wanted, deltaRequests, deltas: last });
  apply(pairs, b, last);
  const row = (node: number): number[] => [
    ...pairs.heartbeats.slice(node * nodes, (node + 1) * nodes),
  ];
  return {
    a: row(a),
    b: row(b),
    bytes: [
      messageBytes(received.count, 0),
      messageBytes(wanted.count, deltas.count),
      messageBytes(0, last.count),
    ],
  };
}

function apply(pairs: PairTable, observer: number, deltas: HeartbeatList): void {
  for (let i = 0; i < deltas.count; i++) {
    const at = observer * pairs.nodes + deltas.nodes[i]!;
    pairs.heartbeats[at] = Math.max(pairs.heartbeats[at]!, deltas.heartbeats[i]!);
  }
}

describe('the exchange of the gossip model', () => {
  it.each([
    { nodes: 2, seeds: 10, what: 'two nodes' },
    { nodes: 7, seeds: 50, what: 'a few nodes' },
    { nodes: 300, seeds: 10, what: 'tables that fit in one message' },
    { nodes: 2000, seeds: 3, what: 'digests that fit, replies that do not' },
    { nodes: 3000, seeds: 3, what: 'digests for part of the table' },
  ])(
    'matches the production code in resulting state and message sizes: $what',
    ({ nodes, seeds }) => {
      for (let seed = 0; seed < seeds; seed++) {
        const scenario = scenarioOf(nodes, seed);
        const [model, production] = [byModel(scenario), byProduction(scenario)];
        expect(model.bytes).toEqual(production.bytes);
        expect(model.a).toEqual(production.a);
        expect(model.b).toEqual(production.b);
      }
    },
  );

  it.each([-9, 9])('also matches when one peer is ahead on every node: lead %i', (lead) => {
    for (const nodes of [50, 2000, 3000]) {
      const scenario = scenarioOf(nodes, 1, lead);
      expect(byModel(scenario)).toEqual(byProduction(scenario));
    }
  });

  it('fills a message up to the size limit, never beyond', () => {
    for (const nodes of [2000, 3000]) {
      const { bytes } = byModel(scenarioOf(nodes, 1));
      expect(Math.max(...bytes)).toBeGreaterThan(65_000);
      expect(Math.max(...bytes)).toBeLessThanOrEqual(65_536);
    }
  });
});
