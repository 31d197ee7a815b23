import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { defined } from '../../support/defined.js';
import { outputOf } from '../sandbox.js';
import type { Site } from '../site.js';
import { POLL } from './control-plane.js';
import type { Kubelet } from './kubelet.js';
import { linesOf, Platform } from './platform.js';
import { FIVE, PodCluster } from './pod-cluster.js';

const TEST_MS = 600_000;
const REDIS = { redis: { enabled: true } };

let platform: Platform;
let site: Site;
let kubelet: Kubelet;
let cluster: PodCluster;

beforeAll(async () => {
  platform = await Platform.create();
  ({ site } = platform);
  [kubelet] = await Promise.all([platform.start('all'), platform.addOldImage()]);
  cluster = new PodCluster(platform, kubelet);
  await platform.plane.addMachines(['a1', 'a2', 'b1', 'b2', 'c1', 'c2']);
}, TEST_MS);

afterEach(({ task }) => {
  if (task.result?.state === 'fail') cluster.printLogs();
});

afterAll(() => platform.clear());

const zoneOf = (name: string): string => `zone-${cluster.machineOf(name).charAt(0)}`;
const setValues = (values: object): void =>
  writeFileSync(join(site.home, 'values.yaml'), JSON.stringify(values));

/** Returns the pods of a zone that has two. */
function fullZone(): string[] {
  const zones = FIVE.map((name) => FIVE.filter((other) => zoneOf(other) === zoneOf(name)));
  return defined(zones.find(({ length }) => length === 2));
}

/** The tests pass one cluster on. A test that is run alone installs one like it. */
async function needFivePods(values: object = {}): Promise<void> {
  if (cluster.hasLoad) return;
  setValues({ replicas: 5, ...values });
  await cluster.installFive();
  await cluster.startLoad(5);
}

/** Expects a pod to serve both protocols under the name of its Service. */
async function expectToServe(name: string, service: string): Promise<void> {
  const host = `${service}.storage.svc`;
  const { sandbox } = kubelet.pod(name);
  site.network.publish(host, sandbox.address);
  const redis = `exec 3<>/dev/tcp/${host}/6379; printf 'PING\\r\\n' >&3; head -1 <&3`;
  expect(await site.shell(`kv get k999 --context prod -e ${host}:7400; ${redis}`)).toMatch(
    /^1-.*TLS/,
  );
  expect(await sandbox.passes('startupProbe')).toBe(true);
  expect(await sandbox.passes('livenessProbe')).toBe(true);
}

async function upgradeWithPodDown(): Promise<void> {
  setValues({ router: { enabled: true, replicas: 1, settings: { workers: 1 } }, ...REDIS });
  await Promise.all([
    platform.manual('routers'),
    site.shell(`kubectl cordon ${cluster.machineOf('kv-0')}; kubectl delete pod kv-0`),
  ]);
  await site.shell('kubectl rollout restart statefulset kv');
  const upgrade = site.start(linesOf('upgrade').join('\n'));
  await expect.poll(() => upgrade.stderr, POLL).toMatch(/no quorum.*kv-0 is/);
  expect(cluster.ready()).not.toContain('kv-0');
  await site.shell(`kubectl uncordon ${cluster.machineOf('kv-0')}`);
  await outputOf(upgrade);
  await cluster.healthy(5);
  for (const name of FIVE) expect(cluster.logOf(name)).toContain('serving Redis clients');
  await expectToServe(
    defined([...kubelet.pods.keys()].find((name) => name.includes('router'))),
    'kv-router',
  );
}

async function shrinkAndGrowAgain(): Promise<void> {
  const expectStandby = async (starts: number): Promise<void> => {
    await expect.poll(() => kubelet.pod('kv-4').starts.length, POLL).toBe(starts);
    await expect.poll(() => cluster.logOf('kv-4'), POLL).toContain('standing by');
    await expect.poll(() => kubelet.away.size, POLL).toBe(0);
    await expect.poll(() => cluster.ready(), POLL).toEqual(FIVE);
    await cluster.expectEviction('kv-3', /^allowed/);
    await expectToServe('kv-4', 'kv-client');
  };
  await platform.manual('shrink', 0, 1);
  await expectStandby(2);
  await platform.manual('shrink', 1);
  await site.shell('kubectl scale statefulset kv --replicas 5');
  await expectStandby(1);
  await platform.manual('grow', 1, 3);
  await expect.poll(() => cluster.logOf('kv-4'), POLL).toContain('is waiting to join');
  await platform.manual('grow', 3);
  await cluster.healthy(5);
}

/** The pod's zone has no other machine for it, so it also changes its rack. */
async function loseVolume(name: string): Promise<void> {
  const zone = zoneOf(name);
  const lines = linesOf('a-lost-volume').map((line) => line.replaceAll('kv-1', name));
  await site.shell([`kubectl cordon ${cluster.machineOf(name)}`, ...lines.slice(0, -1)].join('\n'));
  await expect.poll(() => cluster.logOf(name), POLL).toContain('waiting to join');
  expect(zoneOf(name)).not.toBe(zone);
  await cluster.expectEviction('kv-3', /disruption budget/);
  await site.shell(defined(lines.at(-1)));
  await cluster.healthy(5);
  await cluster.expectEviction('kv-3', /^allowed/);
}

describe('a cluster under load keeps every quorum', { timeout: TEST_MS }, () => {
  it('as it is upgraded from the previous manifest, moves to Helm, and grows', async () => {
    await platform.manual('install', 0, -1);
    await site.shell('kubectl apply -f ~/old-kv.yaml');
    await cluster.startLoad(3);
    const ids = async () => (await cluster.status()).nodes.map(({ nodeId }) => nodeId);
    const before = await ids();
    const apply = () => site.shell('kubectl apply -f deploy/kubernetes/kv.yaml');
    const outages = await cluster.outagesOf(() =>
      apply().then(() => platform.manual('upgrade', 1)),
    );
    expect(outages.map(String).sort()).toEqual(['kv-0', 'kv-1', 'kv-2']);
    expect(await ids()).toEqual(before);

    const grow = async (): Promise<void> => {
      await site.shell('helm install kv deploy/helm --take-ownership --server-side=false');
      await site.shell('kv cert node kv-0');
      await platform.manual('grow');
      await expect(apply()).rejects.toThrow(/there are 5 pods, and kv-[34] may hold data/);
      await platform.manual('upgrade', 0, 1);
      await expect.poll(() => cluster.logOf('kv-0'), POLL).toContain('loaded the certificates');
      await cluster.healthy(5);
    };
    expect(await cluster.outagesOf(grow)).toEqual([]);
  });

  it('as it is upgraded while a pod is down', async () => {
    await needFivePods();
    const outages = await cluster.outagesOf(upgradeWithPodDown);
    expect(outages.filter((names) => new Set(names.map(zoneOf)).size > 1)).toEqual([]);
  });

  it('as it shrinks and grows again', async () => {
    await needFivePods(REDIS);
    expect(await cluster.outagesOf(shrinkAndGrowAgain)).toEqual([['kv-4'], ['kv-4']]);
  });

  it('as Helm rolls back to its first revision, and as it loses a volume and a zone', async () => {
    await needFivePods();
    expect(await cluster.outagesOf(() => platform.manual('roll-back', 0, 2))).toEqual([]);
    const founder = defined(fullZone()[0]);
    expect(await cluster.outagesOf(() => loseVolume(founder))).toEqual([[founder]]);

    const racks = (await cluster.status()).nodes.map(({ name, rack }) => `${name} ${rack}`);
    expect(racks.sort()).toEqual(FIVE.map((name) => `${name} ${zoneOf(name)}`));
    await site.shell(`kv node safe-to-stop ${fullZone().join(' ')} --wait --timeout 2m`);
    await cluster.expectToSurvive(fullZone());
    await cluster.endLoad();
  });
});
