import { failOver } from '../../client/cluster/fail-over.js';
import { mergeErrors } from '../../client/cluster/merge-errors.js';
import type { Dispatcher } from '../../client/operations/dispatcher.js';
import { allRoutes, ANYWHERE } from '../../client/policies/route-policy.js';
import type { ClientConnection } from '../../client/transport.js';
import type { KvError } from '../../core/errors.js';
import type { LoginCalls } from '../../core/security/login-calls.js';
import { formatAddress } from '../../stdx/address.js';
import { assert } from '../../stdx/assert.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { routerRefusal } from './router-refusal.js';

const ATTEMPTS = 3;

/** A node's refusal of the router itself, as opposed to a node that did not reply. */
export interface NodesFailed {
  readonly error: KvError;
  readonly isRefusal: boolean;
}

/**
 * Calls up to three nodes until one replies. Equal `affinity` leads to the same node from every
 * router, so that a password search meets one node's limits however large the cluster is.
 */
export async function askNodes<T>(
  dispatcher: Dispatcher,
  affinity: string,
  call: (logins: LoginCalls) => Promise<T>,
): Promise<{ readonly reply: T } | NodesFailed> {
  let refusal: KvError | undefined;
  const attempt = async (node: ClientConnection): Promise<{ readonly reply: T } | NodesFailed> => {
    const { logins } = node;
    assert(logins !== undefined, "a router's transport can check logins");
    return { reply: await dispatcher.ranking.track(node, () => call(logins)) };
  };
  return await failOver(nodesFor(dispatcher, affinity).slice(0, ATTEMPTS), attempt, {
    isOver: () => dispatcher.calls.isClosed,
    movesOn: (error, node) => {
      refusal ??= routerRefusal(error, formatAddress(node.endpoint));
      return true;
    },
    exhausted: (errors) => ({
      error: refusal ?? mergeErrors(errors),
      isRefusal: refusal !== undefined,
    }),
  });
}

/** Orders the nodes by rendezvous hashing: working ones first, and of those the near ones. */
function nodesFor(dispatcher: Dispatcher, affinity: string): readonly ClientConnection[] {
  if (dispatcher.calls.isClosed) return [];
  const { pin, ranking, ring, context } = dispatcher;
  const { sources } = context;
  const down = new Set(
    ring.map?.nodes.flatMap((node) => (node.alive ? [] : node.endpoint)).map(formatAddress),
  );
  const seed = murmur3_x86_32(utf8Encode(affinity), 0);
  return allRoutes(ANYWHERE, sources)
    .filter(({ endpoint }) => !pin.isForeign(endpoint))
    .map((node) => {
      const address = formatAddress(node.endpoint);
      const works =
        sources.connections.works(node) && !ranking.isSilent(node) && !down.has(address);
      const rank = (works ? 0 : 2) + (sources.isNear(node) ? 0 : 1);
      return { node, rank, hash: murmur3_x86_32(utf8Encode(address), seed) };
    })
    .sort((a, b) => a.rank - b.rank || a.hash - b.hash)
    .map(({ node }) => node);
}
