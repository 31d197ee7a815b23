import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { securitySummary } from '../../../src/core/security/security-summary.js';
import { QuorumLoad } from '../../support/processes/quorum-load.js';
import { nodeArguments, startNode, type RealNode } from '../../support/processes/real-node.js';
import type { CommandEnd } from '../../support/processes/stage.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { testAuthority, writeTlsDir, type TlsFiles } from '../../support/security/certificates.js';

const NAMES = ['n1', 'n2', 'n3'];
const WAIT = { timeout: 60_000, interval: 100 };
const first = await testAuthority();
const second = await testAuthority();
const both = first.ca + second.ca;
let stage: WarmStage;
let nodes: RealNode[];
let admin: TlsFiles;

async function startCluster(): Promise<void> {
  stage = new WarmStage();
  nodes = [];
  admin = { ...(await first.user('admin')), ca: both };
  nodes.push(await startNode(stage, 'n1', ['--init', '--metrics-access', 'open']));
  for (const name of NAMES.slice(1))
    nodes.push(
      await startNode(stage, name, ['--join', nodes[0]!.ready.listen, '--metrics-access', 'open']),
    );
}

function clientWith(
  tls: TlsFiles | Pick<TlsFiles, 'ca'> | undefined,
  { direct = true } = {},
): KvClient {
  const env = systemEnv();
  const transport = new GrpcClientTransport(env, { tls });
  const endpoints = nodes.map((node) => node.client);
  const client = new KvClient({ ...env, transport, endpoints, direct });
  onTestFinished(() => client.close());
  return client;
}

async function kv(words: string): Promise<CommandEnd> {
  const dir = writeTlsDir(join(stage.dir, 'admin'), admin, 'admin');
  const login = ['--ca', `${dir}/ca.crt`, '--cert', `${dir}/admin.crt`];
  return await stage.command([...words.split(' '), '-e', nodes[0]!.ready.listen, ...login]);
}

function install(name: string, files: TlsFiles): void {
  writeTlsDir(join(stage.dir, name, 'tls'), files);
}

/** Installs files on a node, and waits until it has loaded them. */
async function reload(name: string, files: TlsFiles): Promise<void> {
  const { process } = nodes[NAMES.indexOf(name)]!;
  const loads = (): number => process.stdout.split('loaded the certificates').length;
  const before = loads();
  install(name, files);
  process.signal('SIGHUP');
  await vi.waitFor(() => expect(loads()).toBeGreaterThan(before), WAIT);
}

/** Sums a series over all nodes. */
async function total(series: string): Promise<number> {
  let sum = 0;
  for (const { ready } of nodes) {
    const lines = (await (await fetch(`http://${ready.http}/metrics`)).text()).split('\n');
    sum += Number(lines.find((line) => line.startsWith(series))?.slice(series.length));
  }
  return sum;
}

/** Starts a load. A quorum would hide a failed replica write, but the write would leave a hint. */
async function loadThrough(
  client: KvClient,
  { mayHint = false } = {},
): Promise<{ load: QuorumLoad; end: () => Promise<void> }> {
  await vi.waitFor(() => client.put('ready', '', { level: 'all' }), WAIT);
  const load = new QuorumLoad(client, 8);
  await load.more(100);
  const hints = await total('kv_node_hints_kept_total');
  const end = async (): Promise<void> => {
    await load.more(100);
    await load.stop();
    expect(await load.lost('all')).toEqual([]);
    if (!mayHint) expect(await total('kv_node_hints_kept_total')).toBe(hints);
  };
  return { load, end };
}

// Only coordinated calls use the links between nodes.
describe.each([false, true])('a running cluster (direct calls: %s)', (direct) => {
  beforeAll(startCluster);
  afterAll(() => stage.clear());

  it('goes from off to required under load without losing an operation', async () => {
    const plain = clientWith(undefined);
    await vi.waitFor(async () => expect((await plain.status()).health).toBe('HEALTHY'), WAIT);
    for (const name of ['n1', 'n2']) install(name, await first.node(name));
    install('n3', await second.node('n3'));
    const early = await kv('security stage required');
    expect(early.stderr).toMatch(/n2 .*cannot reach n3 over TLS: .*another authority/);
    expect(early.code).toBe(6);

    await reload('n3', await first.node('n3'));
    await plain.put('plain', '');
    const result = await kv('security stage required');
    expect(result.stderr).toContain('Cut off the anonymous clients at 127.0.0.1');
    expect(result.code).toBe(7);
    expect(securitySummary((await plain.status()).nodes).stage).toBe('off');

    // Direct writes leave hints at any change of the metadata.
    const { end } = await loadThrough(clientWith(admin, { direct }), { mayHint: direct });
    expect((await kv('security stage required --yes')).stdout).toContain('now required');
    await end();

    await expect(plain.get('plain')).rejects.toThrow('requires TLS');
    expect(await total('kv_transport_connections{listener="peer",tls="false",auth="none"}')).toBe(
      0,
    );
  });

  it('then refuses a client that uses TLS but does not log in', async () => {
    const anonymous = clientWith({ ca: both });
    await expect(anonymous.get('plain')).rejects.toMatchObject({ code: 'KV_FORBIDDEN' });
    await expect(anonymous.put('plain', 'v')).rejects.toMatchObject({ code: 'KV_FORBIDDEN' });
  });

  it('moves to a new authority under load', async () => {
    for (const name of NAMES) await reload(name, { ...(await first.node(name)), ca: both });
    const former = admin;
    admin = { ...(await second.user('admin')), ca: both };
    const client = clientWith(admin, { direct });
    const { load, end } = await loadThrough(client);

    for (const name of NAMES) await reload(name, { ...(await second.node(name)), ca: both });
    await vi.waitFor(async () => {
      const { authorities } = securitySummary((await client.status()).nodes);
      expect(authorities).toMatchObject([{ nodes: [], connections: 0 }, { nodes: NAMES }]);
    }, WAIT);
    for (const name of NAMES) {
      await reload(name, await second.node(name));
      await load.renewed();
    }
    await end();

    await expect(clientWith(former).get('k')).rejects.toThrow('another authority');
  });

  it('keeps its links when one node gets a certificate that the others do not trust', async () => {
    const client = clientWith(admin, { direct });
    const { end } = await loadThrough(client);

    await reload('n3', { ...(await first.node('n3')), ca: both });
    await vi.waitFor(async () => {
      const { alerts } = await client.status();
      // These two depend on the speed of the machine.
      const others = alerts.filter(
        ({ code }) => code !== 'KV_NODE_SLOW' && code !== 'KV_LATENCY_HIGH',
      );
      expect(others).toMatchObject([{ code: 'KV_CERT_UNTRUSTED' }]);
    }, WAIT);
    await end();
    await reload('n3', await second.node('n3'));
  });

  it('cuts off a revoked node, and takes it back with a new certificate', async () => {
    const client = clientWith(admin, { direct });
    expect((await kv('security revoke n3 --confirm n3')).code).toBe(0);
    await nodes[1]!.process.line(/on the peer port: the certificate of n3 was revoked/);
    await expect(client.put('k', 'v', { level: 'all', timeoutMs: 500 })).rejects.toThrow();

    await reload('n3', await second.node('n3', { nowMs: Date.now() + 1_000 }));

    await vi.waitFor(() => client.put('k', 'v', { level: 'all' }), WAIT);
  });

  it('admits a new node only with a certificate, and forwards calls to it', async () => {
    const joining = ['--join', nodes[0]!.ready.listen];
    const refused = await stage.command(nodeArguments(stage, 'n4', joining));
    expect(refused.stderr).toContain('--tls-dir');
    expect(refused.code).toBe(77);

    install('n4', await second.node('n4'));
    await startNode(stage, 'n4', joining);

    expect(await kv('storage show --node n4')).toMatchObject({ code: 0 });
    expect((await kv('security status')).stdout).toMatch(/^n4 +\w+ +required +until .* none$/m);
  });
});
