import { setImmediate as nextTurn } from 'node:timers/promises';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import type { MethodDefinition } from '@grpc/grpc-js';
import {
  AdminService,
  DescribeResponse,
  GossipResponse,
  NodeResponse,
  RingResponse,
  StatusResponse,
  WatchTick,
  type MessageFns,
  type TickResponse,
} from '../../generated/kv/v1/admin.js';

// Encoding a row for each of 1,200 members would block the event loop for tens of milliseconds.
// Concatenated protobuf messages decode as one, so these functions encode the rows in batches.

const ROWS_AT_ONCE = 64;
const RANGES_AT_ONCE = 1_024;

const encodings = new WeakMap<object, Buffer>();
/** Many responses share one list of members. */
const encodedRows = new WeakMap<object, Promise<Buffer>>();

/** The methods whose responses grow with the cluster. */
const LARGE = new Map<object, (response: never) => Promise<unknown>>([
  [AdminService.describe, (one: DescribeResponse) => prepare(DescribeResponse, one, ['nodes'])],
  [AdminService.node, (one: NodeResponse) => prepare(NodeResponse, one, ['seenBy'])],
  [AdminService.status, preparedStatus],
  [AdminService.ring, preparedRing],
  [AdminService.gossip, preparedGossip],
  [AdminService.tick, preparedTickResponse],
]);

/** Encodes a method's response in batches if it is large, and returns the response. */
export async function prepareResponse<Q, R>(
  method: MethodDefinition<Q, R>,
  response: R,
): Promise<R> {
  await LARGE.get(method)?.(response as never);
  return response;
}

/** Returns a method that sends the bytes prepared here, if there are any for a response. */
export function withPreparedResponses<Q, R>(
  method: MethodDefinition<Q, R>,
): MethodDefinition<Q, R> {
  const prepared = (response: R): Buffer | undefined =>
    typeof response === 'object' && response !== null ? encodings.get(response) : undefined;
  return {
    ...method,
    responseSerialize: (response) => prepared(response) ?? method.responseSerialize(response),
  };
}

function preparedStatus(message: StatusResponse): Promise<StatusResponse> {
  return prepare(StatusResponse, message, ['nodes', 'alerts']);
}

function preparedRing(message: RingResponse): Promise<RingResponse> {
  return prepare(RingResponse, message, ['nodes', 'ranges']);
}

function preparedGossip(message: GossipResponse): Promise<GossipResponse> {
  return prepare(GossipResponse, message, ['nodes', 'observers']);
}

export async function preparedTick(message: WatchTick): Promise<WatchTick> {
  const { status, ring, gossip } = message;
  if (!status || !ring || !gossip || status.nodes.length <= ROWS_AT_ONCE) return message;
  const parts = [
    field(1, bytesOf(StatusResponse, await preparedStatus(status))),
    field(2, bytesOf(RingResponse, await preparedRing(ring))),
    field(3, bytesOf(GossipResponse, await preparedGossip(gossip))),
    WatchTick.encode({
      ...message,
      status: undefined,
      ring: undefined,
      gossip: undefined,
    }).finish(),
  ];
  encodings.set(message, Buffer.concat(parts));
  return message;
}

async function preparedTickResponse(message: TickResponse): Promise<TickResponse> {
  const { tick, lastEvent } = message;
  const bytes = tick && encodings.get(await preparedTick(tick));
  if (bytes === undefined) return message;
  const rest = new BinaryWriter().tag(2, WireType.Varint).uint64(lastEvent).finish();
  encodings.set(message, Buffer.concat([field(1, bytes), rest]));
  return message;
}

async function prepare<List extends string, M extends Readonly<Record<List, readonly unknown[]>>>(
  codec: MessageFns<M>,
  message: M,
  lists: readonly List[],
): Promise<M> {
  const long = lists.filter((list) => message[list].length > ROWS_AT_ONCE);
  if (long.length === 0) return message;
  const empty = codec.decode(new Uint8Array(0));
  const head = { ...message, ...Object.fromEntries(long.map((list) => [list, []])) };
  const parts: Uint8Array[] = [codec.encode(head).finish()];
  const encode = async (list: List): Promise<Buffer> => {
    const rows = message[list];
    const batches = [];
    const atOnce = list === 'ranges' ? RANGES_AT_ONCE : ROWS_AT_ONCE;
    for (let from = 0; from < rows.length; from += atOnce) {
      await nextTurn();
      batches.push(codec.encode({ ...empty, [list]: rows.slice(from, from + atOnce) }).finish());
    }
    return Buffer.concat(batches);
  };
  for (const list of long) {
    const encoded = encodedRows.getOrInsertComputed(message[list], () => encode(list));
    parts.push(await encoded);
  }
  encodings.set(message, Buffer.concat(parts));
  return message;
}

function bytesOf<M extends object>(codec: MessageFns<M>, message: M): Uint8Array {
  return encodings.get(message) ?? codec.encode(message).finish();
}

function field(number: number, bytes: Uint8Array): Uint8Array {
  return new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(bytes).finish();
}
