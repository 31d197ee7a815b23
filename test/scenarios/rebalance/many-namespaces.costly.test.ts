import { beforeEach, expect, it } from 'vitest';
import type { RepairJobView } from '../../../src/core/repair/repair-views.js';
import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import { assert } from '../../../src/stdx/assert.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { faultyLinks, loseHints, type LinkFault } from '../../support/cluster/link-faults.js';

const NAMES = Array.from({ length: 11 }, (_, i) => `s${i}`);
const MODES = ['lww', 'serial', 'siblings'] as const;

let cluster: ChangingCluster;
/** The repairs that have begun on n2, by namespace. */
let begun: number[];
/** While this is set, the requests of repairs in the first namespace get no reply. */
let held: Promise<void> | undefined;

const watching: LinkFault = (link) => ({
  repair: async (request, remainingMs) => {
    const { namespace, body } = request;
    if (link.remote()?.name === 'n2' && body.kind === 'begin') begun.push(namespace);
    if (held !== undefined && namespace === idOf('default')) await held;
    return await link.repair(request, remainingMs);
  },
});

beforeEach(async () => {
  begun = [];
  held = undefined;
  cluster = await ChangingCluster.of(3, 1, (one) => {
    one.startOptions = { countsKeys: true, repairCycleMs: 365 * 24 * 3_600_000 };
    faultyLinks(loseHints, watching)(one);
  });
  await create(NAMES);
  await putInEach('k');
});

async function create(names: readonly string[]): Promise<void> {
  const { namespaces } = cluster.at('n1').node.admin;
  const defaults = { replication: undefined, defaultTtlMs: undefined };
  for (const [at, name] of names.entries()) {
    const mode = MODES[at % MODES.length]!;
    const defaultLevel = mode === 'serial' ? mode : 'quorum';
    const namespace = { name, mode, defaultLevel, ...defaults } as const;
    await cluster.run(namespaces.change({ action: 'create', namespace }, 5_000));
  }
}

async function putInEach(key: string): Promise<void> {
  for (const { name, defaultLevel: level } of cluster.view('n1').metadata.namespaces)
    if (NAMES.includes(name))
      await cluster.execute('n1', { kind: 'put', namespace: name, level, key, value: 'v' });
}

function idOf(name: string): number | undefined {
  return cluster.view('n1').metadata.namespaces.find((one) => one.name === name)?.id;
}

function copiesOf(key: string, names: readonly string[]): number {
  return names.flatMap((name) => cluster.keysOn(name)).filter((one) => one === key).length;
}

async function startRepair(): Promise<void> {
  await cluster.run(cluster.at('n1').node.admin.repair({ action: 'start', scope: {} }));
}

async function endedRepair(): Promise<RepairJobView> {
  for (;;) {
    await cluster.scheduler.advance(100);
    const { jobs } = await cluster.run(
      cluster.at('n1').node.admin.repair({ action: 'jobs', job: undefined }),
    );
    assert(jobs[0] !== undefined, 'the job is listed');
    if (jobs[0].state !== 'running') return jobs[0];
  }
}

it('a plan repairs a small namespace once for each set of old and next owners', async () => {
  const mostInOne = (): number =>
    Math.max(...NAMES.map((name) => begun.filter((id) => id === idOf(name)).length));
  // The repair cycle may take its turn in a namespace meanwhile.
  const allowed = 3 + 1;
  // A node merges only if it has more than 64 groups. With 33 namespaces, it has on every ring.
  await create(Array.from({ length: 32 - NAMES.length }, (_, i) => `empty${i}`));
  await cluster.join('n4');
  begun = [];
  await cluster.change('n1', { action: 'commit' });
  await cluster.planEnds();
  expect(mostInOne()).toBeLessThanOrEqual(allowed);
  await cluster.until(() => copiesOf('k', ['n1', 'n2', 'n3', 'n4']) === 3 * NAMES.length, 600_000);

  begun = [];
  await cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true });
  await cluster.until(() => cluster.view('n1').metadata.plan === undefined, 120_000);
  expect(mostInOne()).toBeLessThanOrEqual(allowed);
  expect(copiesOf('k', ['n1', 'n2', 'n3'])).toBe(3 * NAMES.length);
});

it('a job waits for the writes in flight of small namespaces at the same time', async () => {
  cluster.kill('n3');
  await putInEach('missed');
  await cluster.start('n3');
  await cluster.until(() => cluster.sees('n1', 'n3') === 'up');
  await startRepair();
  const job = await endedRepair();
  expect(job).toMatchObject({ state: 'done', failed: 0, partial: 0 });
  expect(job.tookMs).toBeLessThan(2 * REPAIR_LIMITS.settleMs);
  expect(job.sent).toBeGreaterThan(NAMES.length / 2);
  expect(copiesOf('missed', ['n3'])).toBe(NAMES.length);
});

it('a job resumes with a group that later ones had overtaken', async () => {
  held = new Promise(() => undefined);
  await startRepair();
  await cluster.scheduler.advance(2 * REPAIR_LIMITS.jobKeepMs);
  expect(begun).toContain(idOf('s10'));
  cluster.kill('n1');
  held = undefined;
  begun = [];
  await cluster.start('n1');
  expect(await endedRepair()).toMatchObject({ state: 'done', restarts: 1, failed: 0 });
  expect(begun).toContain(idOf('default'));
  expect(new Set(begun).size).toBeLessThan(NAMES.length / 2);
});
