import type { EndpointState } from '../../node/membership/endpoint-state.js';
import { EndpointTable } from '../../node/membership/endpoint-table.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  makeDigests,
} from '../../node/membership/gossip.js';
import { gossipBytes } from '../../node/membership/gossip-size.js';
import { idOf } from './gossip-members.js';
import { oneRoundLater, steadyEndpoint } from './steady-endpoint.js';

/** Bytes of the three messages of an exchange. */
interface ExchangeBytes {
  readonly digests: number;
  readonly response: number;
  readonly last: number;
}

/** A round late enough that the initial state changes no longer have priority. */
const COLD_ROUND = 100;

/**
 * Two nodes with full tables that run one production gossip exchange per round. In each round, each
 * side knows the newest heartbeats of a different half of the cluster.
 */
export class FullExchange {
  readonly #tables: readonly [EndpointTable, EndpointTable];
  #states: readonly EndpointState[];
  #round = COLD_ROUND;

  constructor(nodes: number) {
    this.#states = Array.from({ length: nodes }, (_, node) => steadyEndpoint(node, 1));
    this.#tables = [this.#table(0), this.#table(1)];
  }

  /** Advances every node by one round before the next exchange. */
  pass(): void {
    this.#round += 1;
    this.#states = this.#states.map((state) => oneRoundLater(state, this.#round));
    for (const [half, table] of this.#tables.entries()) {
      table.setSelf(this.#states[half]!, this.#round);
      const received = this.#states.filter((_, node) => node > 1 && node % 2 === half);
      applyDeltas(table, received, this.#round);
    }
  }

  /** Runs one exchange and returns its message sizes. */
  exchange(rotation: number): ExchangeBytes {
    const [a, b] = this.#tables;
    const turn = { rotation, round: this.#round };
    const digests = makeDigests(a, turn);
    const reply = replyToDigests(b, { ...digests, from: a.selfId }, turn);
    applyDeltas(a, reply.deltas, this.#round);
    const last = deltasFor(a, reply.wanted, turn);
    applyDeltas(b, last, this.#round);
    return {
      digests: gossipBytes(digests.digests, []),
      response: gossipBytes(reply.wanted, reply.deltas),
      last: gossipBytes([], last),
    };
  }

  #table(self: number): EndpointTable {
    const table = new EndpointTable(this.#states[self]!);
    table.admitOnly(new Set(this.#states.map((_, node) => idOf(node))));
    applyDeltas(table, this.#states, 0);
    return table;
  }
}
