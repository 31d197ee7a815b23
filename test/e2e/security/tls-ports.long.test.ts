import { once } from 'node:events';
import { get as httpGet, type IncomingMessage } from 'node:http';
import { get as httpsGet } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { WIRE_VERSION, type Hello } from '../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../src/core/metadata/cluster-metadata.js';
import { PeerService } from '../../../src/generated/kv/peer/v1/peer.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { Connection } from '../../../src/rpc/connection.js';
import type { DialTls } from '../../../src/rpc/dial-security.js';
import { controlCodec } from '../../../src/rpc/wire/control-codec.js';
import { metaRequestBody } from '../../../src/rpc/wire/meta-message.js';
import { decodePeerFrame, encodeHello } from '../../../src/rpc/wire/peer-frame.js';
import { asError } from '../../../src/stdx/as-error.js';
import { endpointOf, startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { EXPIRED, testAuthority, writeTlsDir } from '../../support/security/certificates.js';

const authority = await testAuthority('prod');
const foreign = await testAuthority('prod');
/** Trusted by the node, like a company authority that serves several clusters. */
const sibling = await testAuthority('test');
const ca = authority.ca + sibling.ca;
const admin = await authority.user('admin');
const n2 = await authority.node('n2');
const stage = new Stage();
const tlsDir = join(stage.dir, 'tls');
const MS = 30_000;

let node: RealNode;
let hello: Hello;

beforeAll(async () => {
  writeTlsDir(tlsDir, { ...(await authority.node('n1')), ca });
  node = await startNode(stage, 'n1', ['--init', '--tls-dir', tlsDir]);
  hello = {
    ...{ clusterId: node.ready.clusterId, nodeId: '2'.repeat(16), name: 'n2' },
    ...{ boot: 1, nonce: '2'.repeat(16), sequence: 0, format: METADATA_FORMAT },
    ...{ wireMin: WIRE_VERSION.min, wireMax: WIRE_VERSION.max },
  };
});

afterAll(() => stage.clear());

type Files = Partial<DialTls> | undefined;

/** Always trusts the node, so that every refusal is the node's. */
function dial(port: 'listen' | 'peer', files: Files): Connection {
  const security = () => files && { tls: { ...files, ca } };
  const connection = new Connection(endpointOf(node.ready[port]), new SystemClock(), {
    security,
    dialMs: MS,
  });
  onTestFinished(() => connection.discard());
  return connection;
}

async function callClientPort(files: Files): Promise<string> {
  const response = dial('listen', files).unary(AdminService.status, {}, MS);
  return await response.then(
    ({ cluster }) => `served ${cluster}`,
    (error: unknown) => asError(error).message,
  );
}

async function callHttp(files: Files, path = '/metrics'): Promise<string> {
  const get = files === undefined ? httpGet : httpsGet;
  const request = get({ ...endpointOf(node.ready.http), ...files, ca, path, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return `${String(response.statusCode)} ${await text(response)}`;
}

/** Sends a hello to one method of the peer port. Returns `closed` if no answer comes. */
async function callPeerPort(
  files: Files,
  method: keyof typeof PeerService = 'meta',
  sent = hello,
): Promise<string> {
  const call = dial('peer', files).stream(PeerService[method].path);
  const common = { hello: sent, remainingMs: MS };
  if (method === 'meta')
    call.end(
      PeerService.meta.requestSerialize({ ...common, body: metaRequestBody({ kind: 'report' }) }),
    );
  else call.end(encodeHello(sent));
  const bytes = await new Promise<Buffer | undefined>((resolve) => {
    call.on('data', resolve).on('error', () => resolve(undefined));
  });
  if (bytes === undefined) return 'closed';
  if (method === 'meta' && PeerService.meta.responseDeserialize(bytes).body?.$case === 'report')
    return 'served';
  // All responses carry a hello in field 1 and a refusal in field 2.
  const frame = decodePeerFrame(bytes, controlCodec);
  expect(frame.hello).toBeUndefined();
  return frame.refused?.message ?? '';
}

async function metric(series: string): Promise<number> {
  const line = (await callHttp(admin)).split('\n').find((one) => one.startsWith(series));
  return Number(line?.slice(series.length));
}

async function eventsWith(words: string): Promise<number> {
  const { events } = await dial('listen', admin).unary(AdminService.events, { limit: 0 }, MS);
  return events.filter(({ message }) => message.includes(words)).length;
}

async function expectOnlyTls13(): Promise<void> {
  for (const port of ['listen', 'peer', 'http'] as const) {
    const socket = connectTls({ ...endpointOf(node.ready[port]), ...n2, maxVersion: 'TLSv1.2' });
    await expect(once(socket, 'secureConnect')).rejects.toThrow('protocol version');
  }
}

describe('the client and HTTP ports of a node that requires TLS', async () => {
  it.each([
    ['no TLS', undefined, /requires TLS/, /^403 .*needs HTTPS/],
    ['no certificate', {}, /log ?in/, /^403 .*certificate/],
    [
      'another authority',
      await foreign.user('admin'),
      /another authority/,
      /^403 .*another authority/,
    ],
    [
      'an expired certificate',
      await authority.user('admin', EXPIRED),
      /expired on/,
      /^403 .*expired on/,
    ],
    ['another cluster', await sibling.user('admin'), /cluster/, /^403 /],
    ['an unknown user', await authority.user('nobody'), /nobody/, /^403 /],
    ['the right certificate', admin, /^served prod/, /^200 # HELP/],
  ])('answer a caller with %s', async (...[, files, client, http]) => {
    expect(await callClientPort(files)).toMatch(client);
    expect(await callHttp(files)).toMatch(http);
    expect(await callHttp(files, '/livez')).toBe('200 alive\n');
    expect(await callHttp(files, '/readyz')).toBe('200 ready\n');
  });
});

describe('the peer port', async () => {
  it('serves a node of its cluster, and labels the connection', async () => {
    expect(await callPeerPort(n2)).toBe('served');
    expect(
      await metric('kv_transport_connections{listener="peer",tls="true",auth="certificate"}'),
    ).toBe(1);
  });

  it.each([
    ['this node requires TLS', undefined],
    ['it sent no certificate', {}],
    ['the certificate is from another authority', await foreign.node('n2')],
    ['the certificate expired', await authority.node('n2', EXPIRED)],
    ['the certificate is for another cluster', await sibling.node('n2')],
    ['the certificate is for user', await authority.user('n2')],
  ])('refuses, counts and reports once: %s', async (why, files) => {
    const refused = 'kv_tls_refused_total{listener="peer"}';
    const before = await metric(refused);

    for (let i = 0; i < 2; i++) expect(await callPeerPort(files)).toBe(files ? 'closed' : why);

    expect(await metric(refused)).toBeGreaterThanOrEqual(before + 2);
    expect(await eventsWith(`127.0.0.1 on the peer port: ${why}`)).toBe(1);
  });

  it.each(Object.keys(PeerService) as (keyof typeof PeerService)[])(
    'compares the hello of %s with the certificate',
    async (method) => {
      expect(await callPeerPort(undefined, method)).toContain('requires TLS');
      for (const other of [{ name: 'n3' }, { nodeId: node.ready.nodeId }])
        expect(await callPeerPort(n2, method, { ...hello, ...other })).toContain(
          'for another node',
        );
    },
  );

  it('lets no node join under another name', async () => {
    const addresses = {
      host: '127.0.0.1',
      clientPort: node.client.port,
      peerPort: node.client.port,
      httpPort: node.client.port,
    };
    const member = {
      nodeId: hello.nodeId,
      name: 'n3',
      host: 'h',
      rack: 'r',
      dc: 'dc1',
      release: '0',
      addresses,
    };
    const body = metaRequestBody({ kind: 'join', member, vnodes: 1 });

    await expect(
      dial('peer', n2).unary(PeerService.meta, { hello, remainingMs: MS, body }, MS),
    ).rejects.toThrow('for another node');
  });
});

describe('a reload', () => {
  it('keeps the old files while the new ones do not match, and alerts', async () => {
    writeTlsDir(tlsDir, { ...(await authority.node('n1')), key: n2.key });
    node.process.signal('SIGHUP');
    await node.process.line(/certificates not loaded/);

    const { alerts } = await dial('listen', admin).unary(AdminService.status, {}, MS);
    expect(alerts.find(({ code }) => code === 'KV_CERT_NOT_LOADED')?.message).toContain('node.key');
  });

  it('changes the certificate and the authorities, but not the stage or the TLS version', async () => {
    await expectOnlyTls13();
    const held = connectTls({ ...node.client, ...(await sibling.user('admin')), ca });
    await once(held, 'data');
    held.on('error', () => undefined);

    writeTlsDir(tlsDir, await authority.node('n1', { nowMs: Date.now() - 345 * 86_400_000 }));
    node.process.signal('SIGHUP');
    await node.process.line(/loaded the certificates/);

    const { alerts, health } = await dial('listen', admin).unary(AdminService.status, {}, MS);
    expect(alerts.map(({ code }) => code)).toEqual(['KV_FEWER_COPIES', 'KV_CERT_EXPIRING']);
    expect(health).toBe('HEALTHY');
    // Shorter than gRPC's keepalive, which would also close it.
    await vi.waitFor(() => expect(held.destroyed).toBe(true), { timeout: 4_000 });
    await expectOnlyTls13();
    expect(await callClientPort(await sibling.user('admin'))).toContain('another authority');
    expect(await callClientPort(undefined)).toContain('requires TLS');
    expect(await callPeerPort(undefined)).toContain('requires TLS');
  });
});
