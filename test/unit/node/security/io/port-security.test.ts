import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { eachTurn } from '../../../../../src/host/turn.js';
import { metricsGuard } from '../../../../../src/node/io/http/metrics-access.js';
import { PortSecurity, type Ports } from '../../../../../src/node/security/io/port-security.js';
import type { Inbound } from '../../../../../src/server/tls/tls-inbound.js';
import { LogRecorder, MetricsRecorder } from '../../../../../src/sim/recorders.js';
import { Scheduler } from '../../../../../src/sim/scheduler.js';
import { BootedCluster } from '../../../../support/cluster/booted-cluster.js';
import {
  EXPIRED,
  NOT_YET_VALID,
  testAuthority,
  writeTlsDir,
  type TlsFiles,
} from '../../../../support/security/certificates.js';

const authority = await testAuthority('prod');
const other = await testAuthority('test');
const n1 = await authority.node('n1');
const PLAIN: Inbound = {
  address: 'h:1',
  host: 'h',
  tls: false,
  auth: 'none',
  end: () => undefined,
};

function setUp(files: TlsFiles | undefined, isExplicit = false) {
  const path = mkdtempSync(join(tmpdir(), 'kv-tls-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  if (files !== undefined) writeTlsDir(path, files);
  const scheduler = new Scheduler(eachTurn);
  const startMs = Date.now();
  const clock = {
    wallMs: () => startMs + scheduler.nowMs(),
    monotonicMs: () => scheduler.nowMs(),
    after: (ms: number, run: () => void) => scheduler.after(ms, run),
  };
  const log = new LogRecorder();
  const metrics = new MetricsRecorder();
  const env = { clock, metrics, log: log.logger('test') };
  const tls = new PortSecurity({ path, isExplicit, name: 'n1', cluster: 'prod', guarded: [] }, env);
  return { tls, path, scheduler, log, metrics };
}

function ports(hosts: readonly string[] = [], peers: readonly Inbound[] = []): Ports {
  const none = { connections: () => [] };
  const bound = hosts.map((host) => ({ host, port: 7400 }));
  return {
    client: none,
    http: none,
    bound,
    peers: { connections: () => peers, link: () => expect.unreachable() },
  };
}

describe("a node's certificate files", async () => {
  it.each([
    ['cannot find ca.crt', undefined],
    ['is not the key of node.crt', { ...n1, key: (await authority.node('n1')).key }],
    ['an authority that is not in ca.crt', { ...n1, ca: other.ca }],
    ['damaged certificate', { ...n1, ca: n1.ca + other.ca.slice(0, 200) }],
    ['is for node n2', await authority.node('n2')],
    ['is for user n1', await authority.user('n1')],
    ['is for cluster test, not prod', await other.node('n1')],
    ['expired on', await authority.node('n1', EXPIRED)],
    ['Set the clock', await authority.node('n1', NOT_YET_VALID)],
  ])('stop it from starting: %s', (message, files) => {
    expect(() => setUp(files, true)).toThrow(message);
  });

  it('are read every 10 s, and a problem is reported once', async () => {
    const { tls, path, scheduler, log, metrics } = setUp(undefined);
    tls.start(ports());
    chmodSync(join(writeTlsDir(path, n1), 'node.key'), 0o644);
    const until = (isDone: () => boolean): Promise<boolean> =>
      vi.waitUntil(() => scheduler.advance(10_000).then(isDone), 10_000);
    await until(() => log.lines.length > 0);
    tls.reload();
    expect(log.lines.map(({ message }) => message)).toEqual([expect.stringContaining('chmod 600')]);

    chmodSync(join(path, 'node.key'), 0o600);
    await until(() => tls.generation() > 0);

    expect([tls.generation(), tls.report().loadError]).toEqual([1, '']);
    expect(metrics.value('kv_tls_expiry_timestamp_seconds', { certificate: 'node' }) * 1000).toBe(
      tls.report().certificate?.expiresAtMs,
    );
  });
});

describe("a node's ports", () => {
  it('count as exposed unless they are on loopback', () => {
    const { tls } = setUp(undefined);
    tls.start(ports(['127.0.0.2', '::1', 'localhost', '0.0.0.0', '127.example.org']));

    expect(tls.report().exposed).toEqual(['0.0.0.0:7400', '127.example.org:7400']);
  });

  it('close a connection once its certificate has expired', async () => {
    const { tls, scheduler } = setUp(n1);
    let ends = 0;
    const certificate = {
      cluster: 'prod',
      kind: 'node',
      name: 'n2',
      authority: '',
      issuedMs: 0,
      validFromMs: 0,
      expiresMs: Date.now(),
    } as const;
    tls.start(ports([], [{ ...PLAIN, tls: true, certificate, end: () => (ends += 1) }]));
    tls.closeUntrusted();
    await scheduler.advance(60_000);
    tls.closeUntrusted();

    expect(ends).toBe(1);
  });

  it('count every refusal, but report only a bounded number', () => {
    const { tls, log, metrics } = setUp(n1);
    for (let i = 0; i < 200; i++) tls.refusals.add('peer', `host${i}`, 'no certificate');

    expect(metrics.value('kv_tls_refused_total', { listener: 'peer' })).toBe(200);
    expect(log.lines).toHaveLength(64);
  });

  it('serve /metrics at stage off as the setting says, but not before the stage is known', async () => {
    const { tls } = setUp(n1);
    const { metadata } = (await BootedCluster.of(1)).view('n1');

    expect(metricsGuard('auto', tls, () => metadata)(PLAIN)).toBeUndefined();
    expect(metricsGuard('certificate', tls, () => metadata)(PLAIN)).toContain('needs HTTPS');
    expect(metricsGuard('auto', tls, () => undefined)(PLAIN)).toContain('starting');
  });
});
