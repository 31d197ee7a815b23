import { describe, expect, it, onTestFinished } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { ClientTransport } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import { openClientPort, type ClientPort } from '../../support/rpc/grpc-fixtures.js';
import { openSecuredPort } from '../../support/security/secured-port.js';
import { DESCRIBE } from '../../support/views/every-field.js';

const OWN = 'a'.repeat(16);
const OTHER = 'b'.repeat(16);

/** Opens a node that records its calls. That of the other cluster lacks the namespace. */
async function open(clusterId: string, calls: string[] = []): Promise<ClientPort> {
  const reply = async <T>(call: string, result: T): Promise<T> => {
    calls.push(call);
    if (clusterId === OWN || call === 'hints') return result;
    throw new KvError('KV_NAMESPACE_UNKNOWN', 'there is no such namespace');
  };
  const page = { cursor: '', clusterId };
  const port = await openClientPort({
    clusterId,
    scan: () => reply('scan', { ...page, entries: [], startCursor: '', progress: 1 }),
    changes: () => reply('changes', { ...page, changes: [], isCaughtUp: true }),
    admin: {
      describe: async () => ({ ...DESCRIBE, clusterId }),
      hints: () => reply('hints', { node: 'n1', hints: 0 }),
      events: () => reply('events', []),
    },
  });
  onTestFinished(() => port.close());
  return port;
}

/** Returns a client whose first node has died, and whose next address has a node of another cluster. */
async function clientBeside(
  other: { readonly port: number },
  transport: ClientTransport,
): Promise<KvClient> {
  const first = await open(OWN);
  const ports = [first, other, await open(OWN)];
  const client = new KvClient({
    ...systemEnv(),
    endpoints: ports.map(({ port }) => ({ host: '127.0.0.1', port })),
    transport,
    routing: 'any',
    clusterChoice: 'first',
    level: 'quorum',
  });
  onTestFinished(() => client.close());
  await client.get('k');
  first.close();
  return client;
}

const PAGES: readonly (readonly [string, (client: KvClient) => Promise<unknown>])[] = [
  ['a scan', (client) => client.scan().count()],
  ['a feed', (client) => client.changes({ follow: false }).pages().next()],
];

describe("a node of another cluster at a member's address", () => {
  it.each<(typeof PAGES)[number]>([
    ...PAGES,
    ['a view', (client) => client.events({ limit: 1 })],
    ['a change', (client) => client.askAny((node, ms) => node.hints('pause', '', ms))],
  ])('neither runs nor fails %s', async (_name, call) => {
    const calls: string[] = [];
    const other = await open(OTHER, calls);
    await call(await clientBeside(other, new GrpcClientTransport(systemEnv())));
    expect(calls).toEqual([]);
  });

  it.each<(typeof PAGES)[number]>([...PAGES, ['a read', (client) => client.get('k')]])(
    'does not fail %s by asking for a login',
    async (_name, call) => {
      const other = await openSecuredPort({ clusterId: OTHER });
      onTestFinished(() => other.close());
      other.apply({ kind: 'set-stage', stage: 'required' });
      const client = await clientBeside(other, new GrpcClientTransport(systemEnv()));
      await expect(call(client)).resolves.toBeDefined();
    },
  );

  it.each(PAGES)('does not fail %s if the transport names no cluster', async (_name, call) => {
    const calls: string[] = [];
    const inner = new GrpcClientTransport(systemEnv());
    const connect: ClientTransport['connect'] = (...about) =>
      Object.assign(inner.connect(...about), { expectCluster: () => undefined });
    await call(await clientBeside(await open(OTHER, calls), { connect }));
    expect(calls).toHaveLength(1);
  });
});
