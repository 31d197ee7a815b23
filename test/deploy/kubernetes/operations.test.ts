import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { defined } from '../../support/defined.js';
import { earlierBuild, RELEASE_0_3_0 } from '../../support/processes/earlier-build.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';
import { killInside, outputOf } from '../sandbox.js';
import { commandsOf, type Site } from '../site.js';
import { POLL, type ControlPlane } from './control-plane.js';
import { Kubelet } from './kubelet.js';
import { linkProgram, startPlatform } from './platform.js';

const TEST_MS = 900_000;
const FIVE = ['kv-0', 'kv-1', 'kv-2', 'kv-3', 'kv-4'];

let site: Site;
let plane: ControlPlane;
let kubelet: Kubelet;
let load: StagedProcess | undefined;

beforeEach(async () => {
  load = undefined;
  ({ site, plane } = await startPlatform());
  await plane.addMachines(['a1', 'a2', 'b1', 'b2', 'c1', 'c2']);
  const [launcher, old] = [await earlierBuild(RELEASE_0_3_0), site.directory(0o755)];
  chmodSync(join(launcher, '../..'), 0o755);
  linkProgram(launcher, join(old, 'kv'));
  const images = { kv: join(site.image.root, 'usr/local/bin'), 'kv:0.3.0': old };
  kubelet = new Kubelet({ site, plane, images });
}, TEST_MS);

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail')
    for (const name of kubelet.pods.keys()) console.error(name, logOf(name).slice(-3_000));
  await kubelet.stop();
  expect(kubelet.errors).toEqual([]);
});

/** Runs the commands of a section of the manual, or a slice of them. */
function manual(section: string, from?: number, to?: number): Promise<string> {
  const lines = commandsOf(`docs/kubernetes.md#${section}`).split('\n');
  return site.shell(lines.slice(from, to).join('\n'));
}

const logOf = (name: string): string =>
  kubelet
    .pod(name)
    .starts.map(({ stdout, stderr }) => stdout + stderr)
    .join('');
const machineOf = (name: string): string => defined(kubelet.pod(name).sandbox.pod.spec.nodeName);
const zoneOf = (name: string): string => `zone-${machineOf(name).charAt(0)}`;
const ready = (): string[] => FIVE.filter((name) => kubelet.pods.get(name)?.isReady);

/** Returns the pods of a zone that has two. */
function fullZone(): string[] {
  const zones = FIVE.map((name) => FIVE.filter((other) => zoneOf(other) === zoneOf(name)));
  return defined(zones.find(({ length }) => length === 2));
}

async function status(): Promise<StatusView> {
  return (JSON.parse(await site.shell('kv status --json')) as { result: StatusView }).result;
}

async function healthy(nodes: number): Promise<void> {
  await expect.poll(ready, POLL).toEqual(FIVE.slice(0, nodes));
  await site.shell(`kv status --until healthy --nodes ${nodes} --interval 500ms --timeout 2m`);
}

async function expectEviction(outcome: RegExp): Promise<void> {
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'kv-3' } };
  const evict = () =>
    plane.call('POST', 'pods/kv-3/eviction?dryRun=All', eviction).then(() => 'allowed', String);
  await expect.poll(evict, POLL).toMatch(outcome);
}

/**
 * Returns the sets of nodes that were away together during some work. A client rides out a short
 * loss of a quorum, so the load alone would not show one.
 */
async function outagesOf(work: () => Promise<unknown>): Promise<string[][]> {
  await work();
  expect(load?.running, load?.stderr).toBe(true);
  return kubelet.outages.splice(0);
}

async function startLoad(): Promise<void> {
  await healthy(3);
  load = site.start('exec node test/deploy/kubernetes/load.mjs');
  await load.line(/loaded/);
}

/** Loses the zone with the most pods, and then ends the load, which reads all that it wrote. */
async function expectToSurviveZone(): Promise<void> {
  const racks = (await status()).nodes.map(({ name, rack }) => `${name} ${rack}`);
  expect(racks.sort()).toEqual(FIVE.map((name) => `${name} ${zoneOf(name)}`));
  const lost = fullZone();
  await site.shell(`kv node safe-to-stop ${lost.join(' ')} --wait --timeout 2m`);
  for (const name of lost) kubelet.loseMachineOf(name);
  const outcome = async () => {
    const { nodes, ranges } = await status();
    const down = nodes.filter(({ liveness }) => liveness === 'down').map(({ name }) => name);
    return { down: down.sort(), noQuorum: ranges.noQuorum };
  };
  await expect.poll(outcome, { ...POLL, interval: 2_000 }).toEqual({ down: lost, noQuorum: 0 });
  killInside(defined(load), 'SIGTERM');
  expect(await outputOf(defined(load))).toContain('calls succeeded');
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
  const values = {
    redis: { enabled: true },
    router: { enabled: true, replicas: 1, settings: { workers: 1 } },
  };
  writeFileSync(join(site.home, 'values.yaml'), JSON.stringify(values));
  await Promise.all([
    manual('routers'),
    site.shell(`kubectl cordon ${machineOf('kv-0')}; kubectl delete pod kv-0`),
  ]);
  await site.shell('kubectl rollout restart statefulset kv');
  const upgrade = site.start(commandsOf('docs/kubernetes.md#upgrade'));
  await expect.poll(() => upgrade.stderr, POLL).toMatch(/no quorum.*kv-0 is/);
  expect(ready()).not.toContain('kv-0');
  await site.shell(`kubectl uncordon ${machineOf('kv-0')}`);
  await outputOf(upgrade);
  await healthy(5);
  for (const name of FIVE) expect(logOf(name)).toContain('serving Redis clients');
  await expectToServe(
    defined([...kubelet.pods.keys()].find((name) => name.includes('router'))),
    'kv-router',
  );
}

async function shrinkAndGrowAgain(): Promise<void> {
  const expectStandby = async (starts: number): Promise<void> => {
    await expect.poll(() => kubelet.pod('kv-4').starts.length, POLL).toBe(starts);
    await expect.poll(() => logOf('kv-4'), POLL).toContain('standing by');
    await expect.poll(ready, POLL).toEqual(FIVE);
    await expectEviction(/^allowed/);
    await expectToServe('kv-4', 'kv-client');
  };
  await manual('shrink', 0, 1);
  await expectStandby(2);
  await manual('shrink', 1);
  await site.shell('kubectl scale statefulset kv --replicas 5');
  await expectStandby(1);
  await manual('grow', 1, 3);
  await expect.poll(() => logOf('kv-4'), POLL).toContain('is waiting to join');
  await manual('grow', 3);
  await healthy(5);
}

/** The pod's zone has no other machine for it, so it also changes its rack. */
async function loseVolume(name: string): Promise<void> {
  const zone = zoneOf(name);
  const lines = commandsOf('docs/kubernetes.md#a-lost-volume').replaceAll('kv-1', name).split('\n');
  await site.shell([`kubectl cordon ${machineOf(name)}`, ...lines.slice(0, -1)].join('\n'));
  await expect.poll(() => logOf(name), POLL).toContain('waiting to join');
  expect(zoneOf(name)).not.toBe(zone);
  await expectEviction(/disruption budget/);
  await site.shell(defined(lines.at(-1)));
  await healthy(5);
  await expectEviction(/^allowed/);
}

it(
  'the chart keeps every quorum as it grows, upgrades, shrinks, and loses a volume and a zone',
  { timeout: TEST_MS },
  async () => {
    expect(await outagesOf(() => manual('install').then(startLoad))).toEqual([]);
    expect(await outagesOf(() => manual('grow').then(() => manual('upgrade', 0, 1)))).toEqual([]);
    await healthy(5);
    const outages = await outagesOf(upgradeWithPodDown);
    expect(outages.filter((names) => new Set(names.map(zoneOf)).size > 1)).toEqual([]);
    expect(await outagesOf(shrinkAndGrowAgain)).toEqual([['kv-4'], ['kv-4']]);
    const founder = defined(fullZone()[0]);
    expect(await outagesOf(() => loseVolume(founder))).toEqual([[founder]]);
    await expectToSurviveZone();
  },
);

it(
  'a cluster of 0.3.0 upgrades in place to the plain manifest, and then survives a zone',
  { timeout: TEST_MS },
  async () => {
    await manual('install', 0, -1);
    await site.shell('kubectl apply -f ~/old-kv.yaml');
    await startLoad();
    const ids = async () => (await status()).nodes.map(({ nodeId }) => nodeId);
    const before = await ids();
    const apply = () => site.shell('kubectl apply -f deploy/kubernetes/kv.yaml');
    const outages = await outagesOf(() =>
      apply().then(() => manual('from-the-manifests-of-030', 1)),
    );
    expect(outages.map(String).sort()).toEqual(['kv-0', 'kv-1', 'kv-2']);
    expect(await ids()).toEqual(before);

    await site.shell('kv cert node kv-0');
    expect(await outagesOf(() => manual('grow'))).toEqual([]);
    await expect(apply()).rejects.toThrow(/there are 5 pods, and kv-[34] may hold data/);
    await expect.poll(() => logOf('kv-0'), POLL).toContain('loaded the certificates');
    await healthy(5);
    await expectToSurviveZone();
  },
);
