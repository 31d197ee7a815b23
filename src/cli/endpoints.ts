import type { KvClient } from '../client/client.js';
import { parseEndpoints } from '../client/input/parse-endpoints.js';
import type { ClientConnection, Endpoint } from '../client/transport.js';
import { defaultEndpoints } from '../host/default-endpoints.js';
import { formatAddress } from '../stdx/address.js';

/** The nodes to contact, and whether the user specified them. */
export interface EndpointChoice {
  readonly endpoints: readonly Endpoint[];
  readonly named: boolean;
}

/**
 * Returns the given endpoints in order, or else the default ones.
 *
 * An empty string is rejected: it usually comes from an unset script variable, and the default
 * could be the wrong cluster.
 * @throws KvError KV_USAGE naming the invalid address
 */
export function chooseEndpoints(
  given: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
): EndpointChoice {
  if (given === undefined) return { endpoints: defaultEndpoints(env), named: false };
  return { endpoints: parseEndpoints(given), named: true };
}

/** Returns an address at which the client's cluster responds. @throws KvError if there is none */
export function respondingAddress(client: KvClient): Promise<string> {
  return client.askAny(async (node, ms) => {
    await node.describe(ms);
    // `askAny` shows only the connection's calls.
    return formatAddress((node as ClientConnection).endpoint);
  });
}
