import { onTestFinished } from 'vitest';
import type { Endpoint } from '../../../src/client/transport.js';
import type { DescribeView } from '../../../src/core/views/describe-views.js';
import type { Clock } from '../../../src/env/clock.js';
import { RouterServer } from '../../../src/router/io/grpc/router-server.js';
import { RouterSecurity } from '../../../src/router/io/router-security.js';
import { Router } from '../../../src/router/router.js';
import { writeTlsDir, type TestAuthority } from '../security/certificates.js';
import { TestMetadata } from '../security/users.js';
import { temporaryDir } from '../temporary-dir.js';
import { openClientPort, realEnv, type ClientPortOptions } from './grpc-fixtures.js';

const host = '127.0.0.1';

/** A ready router in this process, in front of one stub node. */
export interface RouterPort {
  readonly endpoint: Endpoint;
  readonly router: Router;
  readonly security: RouterSecurity;
}

export interface RouterPortOptions extends Pick<ClientPortOptions, 'execute' | 'scan' | 'changes'> {
  /** Delays or changes the node's description. */
  readonly describe?: (view: DescribeView, sync: boolean) => Promise<DescribeView>;
  /** Gives the router and the node certificates. Clients may then use TLS. */
  readonly authority?: TestAuthority;
  /** The clock of the router's client port. Its connections to the node use the real one. */
  readonly portClock?: Clock;
}

/** Both close when the test ends. */
export async function openRouterPort(options: RouterPortOptions = {}): Promise<RouterPort> {
  const env = realEnv();
  const { describe = async (view: DescribeView) => view, portClock = env.clock } = options;
  const tls = options.authority && (await securedBy(options.authority));
  const node = await openClientPort({
    ...options,
    access: tls?.access ?? {},
    admin: {
      describe: (_, query): Promise<DescribeView> =>
        describe(viewOf(node.port), query?.sync === true),
    },
  });
  const security = new RouterSecurity({ ...env, tlsDir: tls?.tlsDir, isGuarded: false });
  const ready = Promise.withResolvers<void>();
  const router: Router = new Router({
    ...env,
    endpoints: [{ host, port: node.port }],
    transport: security.transport(env),
    changed: () => {
      if (router.unready() === undefined) ready.resolve();
    },
  });
  const server = new RouterServer({ ...env, clock: portClock, router, security });
  security.start({ dispatcher: router.dispatcher, listener: server.listener, gate: server.gate });
  onTestFinished(() => {
    security.stop();
    server.listener.close();
    router.close();
    node.close();
  });
  router.start();
  await ready.promise;
  const port = await server.listener.listen({ host, port: 0 });
  return { endpoint: { host, port }, router, security };
}

async function securedBy(authority: TestAuthority) {
  const names = { hosts: [host, 'localhost'] };
  const files = await authority.node('n1', names);
  return {
    access: { tls: { current: () => files }, metadata: new TestMetadata().current },
    tlsDir: writeTlsDir(temporaryDir(), await authority.router('edge', names), 'router'),
  };
}

function viewOf(clientPort: number): DescribeView {
  const names = { nodeId: 'n1', name: 'n1' };
  const node = {
    ...names,
    ...({ membership: 'normal', liveness: 'up' } as const),
    ...{ host, rack: 'rack1', dc: 'dc1', addressHost: host },
    ...{ clientPort, peerPort: 0, httpPort: 0, tokens: [4096], plannedTokens: [] },
  };
  return {
    ...names,
    ...{ clusterId: 'c1', cluster: 'kv', release: '1.0.0', epoch: 1, opened: true },
    formats: { metadata: 12, metadataInUse: 12, data: 2 },
    ...{ replicationFactor: 1, valueBytesMax: 1024, nodes: [node] },
    namespaces: [{ name: 'default', copies: { dc1: 1 } }],
  };
}
