import type { ControlReply, ControlRequest } from '../../src/core/messages.js';
import type { ClusterMetadata, MetadataChange } from '../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../src/core/metadata/cluster-view.js';
import {
  decodeSnapshot,
  encodeEntry,
  encodeSnapshot,
} from '../../src/core/metadata/metadata-codec.js';
import type { EndpointState } from '../../src/node/membership/endpoint-state.js';
import { EndpointTable } from '../../src/node/membership/endpoint-table.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  makeDigests,
} from '../../src/node/membership/gossip.js';
import { chooseTokens } from '../../src/node/metadata/token-choice.js';
import { repairGroups } from '../../src/node/repair/repair-groups.js';
import { controlCodec } from '../../src/rpc/wire/control-codec.js';
import { decodePeerFrame } from '../../src/rpc/wire/peer-frame.js';
import { ProtoWriter } from '../../src/rpc/wire/proto-writer.js';
import { idOf } from '../../src/sim/gossip/gossip-members.js';
import { steadyEndpoint } from '../../src/sim/gossip/steady-endpoint.js';
import { SeededRandom } from '../../src/sim/seeded-random.js';
import { assert } from '../../src/stdx/assert.js';
import { allSteps } from '../../src/stdx/steps.js';
import { coldTurns } from './cold-turns.js';
import { applied, descriptorOf, largeCluster, VNODES } from './large-cluster.js';
import type { SizeRow } from './size-row.js';

type Costs = SizeRow['costs'];

/**
 * Measures what a node computes and sends for each member or range. Scale 10 has 300 members, and
 * 1,200 with four nodes on each machine.
 */
export async function measurePlan(scale: number): Promise<SizeRow[]> {
  const turns = [30 * scale, 120 * scale].flatMap((members) =>
    [1, 2].flatMap((dcs) => coldTurns({ members, dcs })),
  );
  return [...turns, ...measurePlanSizes(scale)];
}

export function measurePlanSizes(scale: number): SizeRow[] {
  return [30 * scale, 120 * scale].flatMap((members) => {
    const state = largeCluster(members);
    const size = `${members.toLocaleString('en')} members`;
    const join = allocate(state);
    const begun = applied(state, join, { kind: 'begin-plan' });
    const moving = applied(begun, { kind: 'step-plan', plan: begun.epoch, to: 'write-both' });
    return [
      { operation: 'repair groups', size, costs: ownGroups(moving) },
      { operation: 'gossip exchange', size, costs: gossip(members) },
      { operation: 'metadata', size, costs: metadata(moving, join) },
    ];
  });
}

function timed<T>(work: () => T): { readonly result: T; readonly ms: number } {
  const startMs = performance.now();
  const result = work();
  return { result, ms: Math.round((performance.now() - startMs) * 10) / 10 };
}

function allocate(state: ClusterMetadata): MetadataChange {
  const member = descriptorOf(state.members.length);
  const joiner = { state, settings: state.settings, member, vnodes: VNODES };
  const tokens = allSteps(chooseTokens(joiner, new SeededRandom(1)));
  return { kind: 'stage-join', member, tokens, replaces: undefined };
}

function ownGroups(state: ClusterMetadata): Costs {
  const view = clusterViewOf(state);
  const groups = state.namespaces.flatMap((one) => repairGroups(view, one, { owner: idOf(0) }));
  // Namespaces that share their ranges also share the lists of runs.
  const built = new Set(groups.map(({ runs }) => runs)).size;
  return { groups: groups.length, 'groups built': built };
}

function metadata(state: ClusterMetadata, change: MetadataChange): Costs {
  const encoded = timed(() => encodeSnapshot(state));
  return {
    'entry bytes': encodeEntry({ epoch: state.epoch, id: idOf(1), change }).length,
    'snapshot bytes': encoded.result.length,
    'encode ms': encoded.ms,
    'decode ms': timed(() => decodeSnapshot(encoded.result)).ms,
  };
}

const EXCHANGES = 50;
/** A round late enough that the initial states have no priority. */
const COLD_ROUND = 100;

/**
 * Runs exchanges between two nodes that each have newer heartbeats of half of the members. A node
 * takes part in six exchanges a second, and does half of the work of each.
 */
function gossip(members: number): Costs {
  let states = Array.from({ length: members }, (_, node) => steadyEndpoint(node, 1));
  const [a, b] = [tableOf(states, 0), tableOf(states, 1)];
  const times: number[] = [];
  let sizes: readonly number[] = [];
  for (let round = COLD_ROUND; round < COLD_ROUND + EXCHANGES; round++) {
    states = states.map((state) => ({ ...state, heartbeat: 1_000_000 + round }));
    for (const [half, table] of [a, b].entries())
      applyDeltas(
        table,
        states.filter((_, node) => node % 2 === half),
        round,
      );
    const { result, ms } = timed(() => exchange(a, b, round));
    times.push(ms);
    sizes = result;
  }
  return {
    'largest message bytes': Math.max(...sizes),
    bytes: sizes.reduce((sum, bytes) => sum + bytes),
    ms: times.sort((x, y) => x - y)[EXCHANGES >> 1]!,
  };
}

function tableOf(states: readonly EndpointState[], self: number): EndpointTable {
  const table = new EndpointTable(states[self]!);
  table.admitOnly(new Set(states.map(({ nodeId }) => nodeId)));
  applyDeltas(table, states, 0);
  return table;
}

/** Sends the three messages of an exchange through the codec, and returns their sizes. */
function exchange(a: EndpointTable, b: EndpointTable, round: number): readonly number[] {
  const turn = { rotation: round, round };
  const digests = { kind: 'gossip-digests', wallMs: 0, ...makeDigests(a, turn) } as const;
  const first = sent(digests);
  assert(first.request?.kind === 'gossip-digests', 'digests arrive as digests');
  const response = replyToDigests(b, { ...first.request, from: a.selfId }, turn);
  const second = replied({ kind: 'gossip-deltas', wallMs: 0, ...response });
  assert(second.reply !== undefined && 'wanted' in second.reply, 'the reply has requests');
  applyDeltas(a, second.reply.deltas, round);
  const third = sent({ kind: 'gossip-deltas', deltas: deltasFor(a, second.reply.wanted, turn) });
  assert(third.request?.kind === 'gossip-deltas', 'deltas arrive as deltas');
  applyDeltas(b, third.request.deltas, round);
  return [first.bytes, second.bytes, third.bytes];
}

function sent(request: ControlRequest): { request: ControlRequest | undefined; bytes: number } {
  const writer = new ProtoWriter(controlCodec.requestBytes(request));
  controlCodec.writeRequest(writer, { id: 1, remainingMs: 2_000, request });
  const frame = writer.finish();
  return {
    request: decodePeerFrame(frame, controlCodec).requests[0]?.request,
    bytes: frame.length,
  };
}

function replied(reply: ControlReply): { reply: ControlReply | Error | undefined; bytes: number } {
  const writer = new ProtoWriter(controlCodec.replyBytes(reply));
  controlCodec.writeReply(writer, { id: 1, reply });
  const frame = writer.finish();
  return { reply: decodePeerFrame(frame, controlCodec).replies[0]?.reply, bytes: frame.length };
}
