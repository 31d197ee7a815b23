import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Hello } from '../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../src/core/metadata/cluster-metadata.js';
import { linkFailureOf } from '../../../src/core/views/link-failures.js';
import type { PeerHandler, PeerLink } from '../../../src/env/transport.js';
import { GrpcTransport } from '../../../src/node/io/grpc/grpc-transport.js';
import type { PeerGate } from '../../../src/node/security/io/peer-gate.js';
import { PortSecurity } from '../../../src/node/security/io/port-security.js';
import { peerRules } from '../../../src/node/security/peer-rules.js';
import { TlsAcceptor } from '../../../src/server/tls/tls-acceptor.js';
import { Stage } from '../../support/processes/stage.js';
import { realEnv, neverCalled } from '../../support/rpc/grpc-fixtures.js';
import {
  EXPIRED,
  testAuthority,
  writeTlsDir,
  type TlsFiles,
} from '../../support/security/certificates.js';

const authority = await testAuthority('prod');
const sibling = await testAuthority('test');
const n1 = { ...(await authority.node('n1')), ca: authority.ca + sibling.ca };
const host = '127.0.0.1';
const MS = 30_000;
const HANDLER: PeerHandler = {
  admit: () => undefined,
  refused: () => undefined,
  data: () => undefined,
  control: async () => ({ kind: 'ok' }),
  meta: async () => ({ kind: 'ok' }),
  repair: neverCalled,
};

function started(transport: GrpcTransport, name: string, handler = HANDLER): GrpcTransport {
  const hello: Hello = {
    ...{ clusterId: 'c', nodeId: name, name, boot: 1, nonce: '0' },
    ...{ sequence: 0, wireMin: 1, wireMax: 1, format: METADATA_FORMAT },
  };
  transport.start(handler, () => hello);
  onTestFinished(() => transport.close());
  return transport;
}

/** Links n1 to a server that calls itself n2, presents `files` and accepts everybody. */
async function linkTo(
  files: TlsFiles | undefined,
  {
    admits = (): boolean => true,
    ...handler
  }: Partial<PeerHandler> & { admits?: () => boolean } = {},
): Promise<PeerLink> {
  const gate = { admits, refuse: () => undefined } as unknown as PeerGate;
  const transport = new GrpcTransport({ ...realEnv(), tls: { current: () => files }, gate });
  const server = started(transport, 'n2', { ...HANDLER, ...handler });
  const port = await server.listen({ host, port: 0 });
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const path = writeTlsDir(stage.dir, n1);
  const tls = new PortSecurity(
    { path, isExplicit: true, name: 'n1', cluster: 'prod', guarded: [] },
    realEnv(),
  );
  const rules = peerRules(
    () => undefined,
    () => 'optional',
  );
  tls.attach({ rules, emit: () => undefined, filesRead: () => undefined });
  const own = started(new GrpcTransport({ ...realEnv(), gate: tls.gate }), 'n1');
  return own.link({ host, port }, { tls: true });
}

function causeOf(link: PeerLink): string | undefined {
  const failure = link.failure();
  return failure && linkFailureOf(failure.error).cause;
}

describe('a node that dials a peer over TLS', async () => {
  it('accepts the node that the certificate names', async () => {
    const link = await linkTo(await authority.node('n2'));

    expect(await link.control({ kind: 'probe' }, MS)).toEqual({ kind: 'ok' });
  });

  it.each([
    ['does not speak TLS', 'no-tls', undefined],
    ['another authority', 'untrusted', await (await testAuthority('prod')).node('n2')],
    ['expired', 'expired', await authority.node('n2', EXPIRED)],
    ['another cluster', 'wrong-name', await sibling.node('n2')],
    ['for another node', 'wrong-name', await authority.node('n3')],
  ])('refuses it on streams and calls: %s', async (why, cause, files) => {
    const link = await linkTo(files);

    await expect(link.control({ kind: 'probe' }, MS)).rejects.toThrow(why);
    await expect(link.meta({ kind: 'report' }, MS)).rejects.toThrow(why);
    expect(causeOf(link)).toBe(cause);
  });

  it('knows that a peer which hangs up after the handshake rejects its certificate', async () => {
    const link = await linkTo(await authority.node('n2'), { admits: () => false });

    await expect(link.control({ kind: 'probe' }, MS)).rejects.toThrow('does not accept');
    expect(causeOf(link)).toBe('own-untrusted');
  });

  it('counts a link as failed while its requests go unanswered', async () => {
    let isSilent = false;
    const control: PeerHandler['control'] = () =>
      new Promise((resolve) => {
        if (!isSilent) resolve({ kind: 'ok' });
      });
    const link = await linkTo(await authority.node('n2'), { control });
    await link.control({ kind: 'probe' }, MS);
    isSilent = true;

    for (const cause of [undefined, 'no-response']) {
      await expect(link.control({ kind: 'probe' }, 1)).rejects.toThrow('timed out');
      expect(causeOf(link)).toBe(cause);
    }
    isSilent = false;
    await link.control({ kind: 'probe' }, MS);
    expect(causeOf(link)).toBeUndefined();
  });
});

it.each([
  ['sends nothing', ''],
  ['stops during the handshake', '\x16\x03'],
])('a port with a certificate closes a connection that %s', async (_, sent) => {
  const acceptor = new TlsAcceptor({
    tls: { current: () => n1 },
    protocol: 'h2',
    openingMs: 50,
    serve: () => expect.unreachable(),
    failed: () => undefined,
  });
  const server = createServer((socket) => acceptor.accept(socket));
  onTestFinished(() => void server.close());
  await once(server.listen(0, host), 'listening');
  const socket = connect((server.address() as AddressInfo).port, host).resume();
  socket.write(sent);

  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve));

  expect(acceptor.connections()).toEqual([]);
});
