import { describe, expect, it } from 'vitest';
import { fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { JOINS } from '../../support/tui/fake-plan.js';
import { open, type Running } from './open-dashboard.js';
import { atJobs } from './states.js';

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
