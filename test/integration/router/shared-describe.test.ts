import { Client, credentials, type ChannelCredentials } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Endpoint } from '../../../src/client/transport.js';
import {
  AdminService,
  type DescribeRequest,
  type DescribeResponse,
} from '../../../src/generated/kv/v1/admin.js';
import { ROUTER_LIMITS } from '../../../src/router/router-limits.js';
import { formatAddress } from '../../../src/stdx/address.js';
import { openRouterPort, type RouterPortOptions } from '../../support/rpc/router-port.js';
import { testAuthority } from '../../support/security/certificates.js';

/** Returns a function that calls Describe on a connection of its own. */
function caller(endpoint: Endpoint, secured: ChannelCredentials) {
  const options = { 'grpc.ssl_target_name_override': 'localhost' };
  const client = new Client(formatAddress(endpoint), secured, options);
  onTestFinished(() => client.close());
  const { path, requestSerialize, responseDeserialize } = AdminService.describe;
  return (request: DescribeRequest): Promise<DescribeResponse> =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, end) =>
        end === undefined ? reject(error ?? new Error('no response')) : resolve(end),
      );
    });
}

/**
 * Opens a router whose node holds back the calls with `sync`, which tells them from the router's own.
 * Each response has the number of its request as the cluster's name.
 */
async function heldBack(options: RouterPortOptions = {}) {
  const [first, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let requests = 0;
  const port = await openRouterPort({
    ...options,
    describe: async (view, sync) => {
      if (!sync) return view;
      const cluster = String(++requests);
      first.resolve();
      await released.promise;
      return { ...view, cluster };
    },
  });
  const call = caller(port.endpoint, credentials.createInsecure());
  /** A call that is not held back follows the earlier ones on their connection. */
  const release = (): Promise<void> => call({}).then(() => released.resolve());
  return { call, first, release, ...port };
}

describe('Describe through a router', () => {
  it('shares requests between more callers than it has places, but none that began earlier', async () => {
    const { call, first, release } = await heldBack();
    const early = call({ sync: true });
    await first.promise;
    const later = Array.from({ length: 2 * ROUTER_LIMITS.views }, () => call({ sync: true }));
    const [responses] = await Promise.all([Promise.all(later), release()]);
    const requests = new Set(responses.map(({ cluster }) => cluster));
    expect(requests.size).toBeLessThan(64);
    expect(requests).not.toContain((await early).cluster);
  });

  it('never shares a request between different logins', async () => {
    const authority = await testAuthority('test');
    const { call, endpoint, release } = await heldBack({ authority });
    const other = caller(endpoint, credentials.createSsl(Buffer.from(authority.ca)));
    await Promise.all([call({}), other({})]);
    const requestsOf = async (one: typeof call): Promise<string[]> =>
      (await Promise.all([1, 2, 3].map(() => one({ sync: true })))).map(({ cluster }) => cluster);
    const [own, others] = await Promise.all([
      requestsOf(call),
      requestsOf(other),
      other({}).then(release),
    ]);
    expect(own.filter((request) => others.includes(request))).toEqual([]);
  });

  it('omits the tokens only for the callers that have them', async () => {
    const { call, release } = await heldBack();
    const epochs = [0, 0, 1, 0, 1, 1];
    const calls = epochs.map((knownEpoch) =>
      call({ knownClusterId: 'c1', knownEpoch, sync: true }),
    );
    await release();
    const omitted = (await Promise.all(calls)).map(({ tokensOmitted }) => tokensOmitted === true);
    expect(omitted).toEqual(epochs.map((epoch) => epoch === 1));
  });

  it('makes the node catch up when the router looks for a missing namespace', async () => {
    const { first, release, router } = await heldBack();
    const mode = router.lookUpMode('missing');
    await first.promise;
    await release();
    expect(await mode).toBeUndefined();
  });
});
