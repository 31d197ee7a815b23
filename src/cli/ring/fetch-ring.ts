import type { KvClient } from '../../client/client.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { KvError } from '../../core/errors.js';
import type { RingView } from '../../core/views/ring-views.js';
import type { StatusQuery } from '../../core/views/status-views.js';
import type { CommandResult } from '../base-command.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { ringSnapshot, type RingResponses, type RingSnapshot } from './ring-snapshot.js';

/** Maximum number of attempts to get responses from a single epoch. */
const TRIES = 4;

/**
 * Fetches ring data for a single epoch from any node.
 * @throws KvError; KV_EPOCH_CHANGED if the ring keeps changing
 */
export async function fetchRing(client: Pick<KvClient, 'askAny'>): Promise<RingResponses> {
  return await sameEpoch(client, responsesOf, epochsOf);
}

/** Like `fetchRing`, but also fetches the node's ring view. @throws KvError as `fetchRing` */
export async function fetchRingView(
  client: Pick<KvClient, 'askAny'>,
  options: { readonly all: boolean },
): Promise<RingResponses & { readonly ring: RingView }> {
  return await sameEpoch(
    client,
    async (node, timeoutMs) => {
      const [responses, ring] = await Promise.all([
        responsesOf(node, timeoutMs),
        node.ring(options, timeoutMs),
      ]);
      return { ...responses, ring };
    },
    (responses) => [...epochsOf(responses), responses.ring.epoch],
  );
}

export async function responsesOf(
  node: AdminCalls,
  timeoutMs: number,
  query?: StatusQuery,
): Promise<RingResponses> {
  const [described, namespaces, status] = await Promise.all([
    node.describe(timeoutMs),
    node.namespaces(timeoutMs),
    node.status(timeoutMs, query),
  ]);
  return { described, namespaces, status };
}

export function epochsOf({ described, namespaces, status }: RingResponses): readonly number[] {
  return [described.epoch, namespaces.epoch, status.ring.epoch];
}

/** Repeats a fetch until its responses have one epoch. @throws KvError as `fetchRing` */
export async function sameEpoch<T>(
  client: Pick<KvClient, 'askAny'>,
  fetch: (node: AdminCalls, timeoutMs: number) => Promise<T>,
  epochs: (responses: T) => readonly number[],
): Promise<T> {
  return await client.askAny(async (node, timeoutMs) => {
    for (let tried = 0; tried < TRIES; tried++) {
      const responses = await fetch(node, timeoutMs);
      if (new Set(epochs(responses)).size === 1) return responses;
    }
    throw new KvError('KV_EPOCH_CHANGED', 'the ring kept changing while it was being read');
  });
}

/** Prints a result that is computed locally from one node's view of the ring. @throws KvError */
export async function printFromRing(
  command: ClientCommand,
  flags: ConnectionFlags,
  compute: (snapshot: RingSnapshot) => Pick<CommandResult, 'result' | 'text'>,
): Promise<void> {
  const snapshot = ringSnapshot(await command.withClient(flags, (client) => fetchRing(client)));
  const { cluster, viewedFrom, atMs } = snapshot;
  await command.print({ cluster, viewedFrom, atMs, ...compute(snapshot) });
}
