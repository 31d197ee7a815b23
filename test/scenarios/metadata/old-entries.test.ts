import { beforeEach, expect, it } from 'vitest';
import { release } from '../../support/metadata/changes.js';
import { LogCluster } from '../../support/metadata/log-cluster.js';

let cluster: LogCluster;

beforeEach(async () => {
  cluster = await LogCluster.of(3);
});

async function change(name: string): Promise<void> {
  await cluster.run(cluster.node('n1').service.change(release(name, 'n1'), 5_000));
}

function cutOff(): void {
  for (const other of ['n1', 'n2']) {
    cluster.network.cut('n3', other);
    cluster.network.cut(other, 'n3');
  }
}

const eventsOf = (name: string): string => cluster.node(name).events.join('\n');

it('a new node reports its join, and nothing from before it', async () => {
  await change('0.9.1');
  const { audited } = await cluster.join('n4', 'n1');
  await change('0.9.2');
  await cluster.settle();
  expect(eventsOf('n4')).toMatch(/n4 joins[^]*0\.9\.2/);
  expect(eventsOf('n4')).not.toMatch(/is created|n2 joins|0\.9\.1/);
  expect(audited[0]).toMatch(/^n4 joins with \d+ vnodes$/);
});

const ABSENCES: Readonly<Record<string, () => () => unknown>> = {
  down: () => {
    cluster.kill('n3');
    return () => cluster.restart('n3');
  },
  'cut off': () => {
    cutOff();
    return () => cluster.network.healAll();
  },
  paused: () => {
    const { process } = cluster.node('n3');
    process.pause();
    return () => process.resume();
  },
};

it.each(Object.entries(ABSENCES))(
  'a node that was %s reports no missed change as new',
  async (_, leave) => {
    const comeBack = leave();
    await cluster.scheduler.advance(10_000);
    await change('0.9.1');
    await cluster.scheduler.advance(20_000);
    await comeBack();
    await cluster.settle();
    expect(eventsOf('n3')).not.toContain('0.9.1');
    expect(eventsOf('n3')).toContain('caught up with');
    expect(cluster.node('n3').audited.join('\n')).toMatch(/^decided \d+s earlier: .*0\.9\.1$/m);
  },
);

it('a node that only lost a broadcast reports the change as usual', async () => {
  cutOff();
  await change('0.9.1');
  await cluster.scheduler.advance(1_000);
  cluster.network.healAll();
  await cluster.settle();
  expect(eventsOf('n3')).toContain('0.9.1');
});
