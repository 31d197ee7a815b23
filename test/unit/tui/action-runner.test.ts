import { describe, expect, it } from 'vitest';
import { offersFor } from '../../../src/tui/operations/node-actions.js';
import { defined } from '../../support/defined.js';
import { fakeTick, SIX_NODES, type FakeCluster } from '../../support/tui/fake-cluster.js';
import { JOINS } from '../../support/tui/fake-plan.js';
import { open, type Running } from './open-dashboard.js';
import { A_PLAN, atJobs } from './states.js';

async function typed(keys: string, options: Parameters<typeof open>[0] = {}): Promise<Running> {
  const running = open(options);
  await running.see('6 nodes');
  running.tty.type(keys);
  return running;
}

describe('an action on a node', () => {
  it('shows the command and its plan, and runs only after y', async () => {
    const { see, confirm, source } = await typed('jary', { connection: ['-e', 'db1'] });
    await see(/\$ kv repair --node n2 --detach -e db1[^]*the plan[^]*y confirm/);
    expect(source.commands).toEqual(['repair --node n2 --detach --dry-run']);
    confirm('y');
    await see(/^ done/m);
    expect(source.commands.slice(1)).toEqual(['repair --node n2 --detach']);
  });

  it('never runs once it is declined, even if the next one is confirmed', async () => {
    const { see, confirm, source } = await typed('ad');
    await see('y confirm');
    confirm('nac');
    await see(/kv compact[^]*y confirm/);
    confirm('y');
    await see(/^ done/m);
    expect(source.commands).toEqual(['compact --node n1 --detach']);
  });

  it("needs the node's name for a decommission", async () => {
    const { see, confirm, source } = await typed('jaD');
    await see('type n2 and enter');
    confirm('y\r');
    await see('enter: y');
    expect(source.commands).toEqual([]);
    confirm('\x7fn2\r');
    await see(/^ done/m);
    expect(source.commands).toEqual(['node:decommission n2 --detach']);
  });

  it('admits all waiting nodes together', async () => {
    const { see, tty, source } = await typed('G');
    source.send(
      fakeTick({ ...SIX_NODES, staged: ['n6', 'n7'].map((node) => ({ ...JOINS, node })) }),
    );
    await see('2 staged');
    tty.type('aa');
    await see(/kv node join n6 n7 --detach[^]*the plan/);
  });

  it('says that a warning is below the screen, and scrolls to it', async () => {
    const { see, tty, source } = await typed('a');
    source.plan = `${'row\n'.repeat(20)}checks   WARN  one rack`;
    tty.type('D');
    await see('with warnings');
    tty.type('\x1b[6~');
    await see('WARN  one rack');
  });

  it('cannot be confirmed while its checks are off the screen', async () => {
    const { see, tty, confirm, source } = await typed('a');
    source.plan = `${'row\n'.repeat(20)}checks   ok`;
    tty.type('D');
    await see('read to the end before you confirm');
    confirm('1\r');
    confirm('G');
    await see(/checks +ok[^]*type n1 and enter: +esc/);
    confirm('n1\r');
    await see(/^ done/m);
    expect(source.commands).toEqual(['node:decommission n1 --detach']);
  });

  it.each<[string, FakeCluster, string, string]>([
    ['a live node', SIX_NODES, 'n1', 'r c d m D'],
    ['a node during a plan', A_PLAN, 'n1', 'r c d m'],
    ['the only node', { nodes: 1, second: 0 }, 'n1', 'r c m'],
    ['a dead node', SIX_NODES, 'n4', 'm X'],
    ['a dead node that another can replace', { ...SIX_NODES, staged: [JOINS] }, 'n4', 'm X R'],
    ['a dead node of three', { nodes: 3, second: 0, states: { n2: ['down', 9] } }, 'n2', 'm'],
  ])('is offered only if it can work on %s', (...[, cluster, name, keys]) => {
    const { status } = fakeTick(cluster);
    const offers = offersFor(defined(status.nodes.find((one) => one.name === name)), status);
    const offered = offers.filter(({ obstacle }) => obstacle === false);
    expect(offered.map(({ action }) => action.key).join(' ')).toBe(keys);
  });

  it('replaces a dead node with a waiting one, and ends its maintenance', async () => {
    const { see, tty, source } = await typed('jjj');
    source.send(fakeTick({ ...SIX_NODES, staged: [JOINS], maintained: ['n4'] }));
    await see('1 staged');
    tty.type('aR');
    await see('$ kv node replace n4 --with n6 --detach');
    await see(/y confirm|to proceed|^ done/m);
    tty.type('\x03am');
    await see('$ kv node maintenance n4 off');
  });

  it('names a missing role instead of asking', async () => {
    const { see, tty, source } = await typed('a');
    source.refusal = new Error('missing role: operator');
    tty.type('d');
    await see(/Error: missing role: operator[^]*failed/);
    expect(source.commands).toEqual([]);
  });

  it.each(['1a', '2a', '3a', '4a', '5r', '5P', '6z', '6P', '6C'])(
    '%s is off when read-only',
    (keys) => {
      const bench = atJobs([80, 24]);
      bench.state = { ...bench.state, readOnly: true };
      expect(bench.press(...keys.split(''), 'y')).toEqual([]);
      expect(bench.state.notice?.text).toContain('--read-only');
    },
  );
});
