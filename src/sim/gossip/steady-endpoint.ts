import {
  beat,
  newEndpoint,
  stateFact,
  type EndpointState,
} from '../../node/membership/endpoint-state.js';
import { FACT } from '../../node/membership/fact-names.js';
import { factsOf, helloOf } from './gossip-members.js';

/**
 * A node's gossip state after `rounds` rounds, with all facts published and one heartbeat per
 * round.
 */
export function steadyEndpoint(node: number, rounds: number): EndpointState {
  let state = newEndpoint(helloOf(node));
  for (const [name, value] of [...factsOf(node), [FACT.epoch, '1'] as const])
    state = stateFact(state, name, value);
  for (let round = 1; round <= rounds; round++) state = oneRoundLater(state, round);
  return state;
}

/** The state of a node that accepts writes, one round later. */
export function oneRoundLater(state: EndpointState, round: number): EndpointState {
  return beat(stateFact(state, FACT.sequence, String(1_000_000 + round)));
}
