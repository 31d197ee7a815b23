import { describe, expect, it } from 'vitest';
import { needsRaise, OLDEST_SERVED_FORMAT } from '../../../src/core/releases.js';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { DEFAULT_SETTINGS, NEW_CLUSTER_SETTINGS, settingOf } from '../../../src/core/settings.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { knownFormats } from '../../support/cluster/known-formats.js';

const ALL = ['n1', 'n2', 'n3'];
const PUT = { kind: 'put', key: 'k', value: 'v' } as const;

let cluster: ChangingCluster;

/** Leaves a stopped cluster with the settings of one that never finished an upgrade. */
async function stopOnOlderData(): Promise<void> {
  cluster = await ChangingCluster.of(3, 1, (one) => {
    one.settings = { ...DEFAULT_SETTINGS, finishedFormat: OLDEST_SERVED_FORMAT };
  });
  await makeOlder();
  for (const name of ALL) cluster.kill(name);
}

async function makeOlder(): Promise<void> {
  const change = { kind: 'set-settings', settings: DEFAULT_SETTINGS } as const;
  await cluster.run(cluster.at('n1').node.metadata.change(() => change, 5_000));
  await cluster.scheduler.advance(1_000);
}

const finish = () =>
  cluster
    .at('n1')
    .node.admin.settings.call({ values: {}, dryRun: false, finishesUpgrade: true }, 5_000);
const settingsOn = (name: string) => cluster.view(name).metadata.settings;

describe('a cluster that starts on older data', () => {
  it('has the oldest served format when its nodes are ready, and leaves the finish to the operator', async () => {
    await stopOnOlderData();
    await cluster.run(Promise.all(ALL.map((name) => cluster.launch(name).up())));
    for (const name of ALL) expect(settingsOn(name).finishedFormat).toBe(OLDEST_SERVED_FORMAT);
    await cluster.execute('n3', { ...PUT, level: 'all' });
  });

  it('serves nothing until a majority of the voters is up, and says why', async () => {
    await stopOnOlderData();
    await cluster.start('n1');
    expect(await cluster.failure(cluster.execute('n1', { ...PUT, level: 'one' }))).toMatchObject({
      code: 'KV_NOT_READY',
    });
    const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    expect(alerts.find(({ code }) => code === 'KV_NOT_READY')?.message).toContain('majority');
    await cluster.start('n2');
    await cluster.execute('n2', PUT);
  });

  it('goes on without a node, which learns the format before it serves', async () => {
    await stopOnOlderData();
    await cluster.run(Promise.all(['n1', 'n2'].map((name) => cluster.launch(name).up())));
    await cluster.execute('n1', PUT);
    await cluster.start('n3');
    expect(needsRaise(settingsOn('n3'))).toBe(false);
    await cluster.until(() => cluster.keysOn('n3').includes('k'));
  });

  it('keeps admitting old versions, because the early purge stays off', async () => {
    await stopOnOlderData();
    await cluster.run(Promise.all(ALL.map((name) => cluster.launch(name).up())));
    await cluster.run(finish());
    await cluster.scheduler.advance(120_000);
    expect(settingOf(settingsOn('n1'), 'early-purge')).toBe('off');
    const version = ballotAt(Math.floor(cluster.machine('n1').clock.wallMs()) - 86_400_000);
    expect(await cluster.execute('n1', { ...PUT, key: 'old', version })).toMatchObject({ version });
  });
});

it('status shows an unfinished upgrade until the finish, which needs every node', async () => {
  cluster = await ChangingCluster.of(3, 1, (one) => {
    one.settings = { ...NEW_CLUSTER_SETTINGS, finishedFormat: OLDEST_SERVED_FORMAT };
  });
  const status = () => cluster.run(cluster.at('n2').node.admin.status());
  await cluster.untilVotersChosen();
  expect(await status()).toMatchObject({
    health: 'HEALTHY',
    alerts: [{ code: 'KV_UPGRADE_UNFINISHED', hints: ['kv cluster upgrade --finish'] }],
  });
  await cluster.lose('n3');
  expect(await cluster.failure(finish())).toMatchObject({ code: 'KV_SETTING_REFUSED' });
  await cluster.start('n3');
  await cluster.run(finish());
  await cluster.scheduler.advance(5_000);
  expect((await status()).alerts).toEqual([]);
});

describe('a rolling upgrade from an unfinished one', () => {
  const REFUSAL = { code: 'KV_FORMAT_UNKNOWN', hints: ['kv cluster upgrade --finish'] };

  /** Leaves n1 stopped, and the others running as the previous release. */
  async function stopFirst(): Promise<void> {
    cluster = await ChangingCluster.of(3, 1, (one) => {
      one.settings = { ...DEFAULT_SETTINGS, finishedFormat: OLDEST_SERVED_FORMAT };
      one.observer = knownFormats(new Map(ALL.map((name) => [name, OLDEST_SERVED_FORMAT])));
    });
    await makeOlder();
    cluster.kill('n1');
    cluster.observer = undefined;
  }

  it('is refused at its first node, and changes no setting', async () => {
    await stopFirst();
    expect(await cluster.startRefused('n1')).toMatchObject(REFUSAL);
    expect(settingsOn('n2')).toEqual(DEFAULT_SETTINGS);
  });

  it('is refused by a node that reaches the others only after its start', async () => {
    await stopFirst();
    cluster.isolate('n1');
    const run = await cluster.start('n1');
    cluster.network.healAll();
    await cluster.until(() => run.ended() !== undefined);
    expect(cluster.reasonOf(run)).toMatchObject(REFUSAL);
    expect(settingsOn('n2')).toEqual(DEFAULT_SETTINGS);
  });
});
