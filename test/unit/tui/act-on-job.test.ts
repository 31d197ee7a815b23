import { describe, expect, it } from 'vitest';
import type { TopologyView } from '../../../src/core/rebalance/topology-views.js';
import { fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { fakeRepair, fakeTopology } from '../../support/tui/fake-plan.js';
import { open } from './open-dashboard.js';
import { ScriptedSource } from './scripted-source.js';
import { A_PLAN } from './states.js';

const planned = (viewedFrom: string): ReturnType<typeof fakeTick> =>
  fakeTick({ ...A_PLAN, viewedFrom });

const changing = (): ScriptedSource => new ScriptedSource(planned);

describe('job polling', () => {
  it('queries every responding node, and only while a view needs it', async () => {
    const { tty, source, see } = open({}, [80, 24], changing());
    await see('plan p-12: n6 joins');
    expect(source.jobRequests).toEqual([]);
    tty.type('6');
    await see('r-7c1e');
    await see('+ n6    joining');
    expect([...source.jobRequests].sort()).toEqual([
      'n1 jobs',
      'n1 topology',
      'n2 jobs',
      'n3 jobs',
      'n5 jobs',
      'n6 jobs',
    ]);
    // It neither reopens the stream nor waits for a tick.
    expect(source.watchedNodes).toHaveLength(1);
    // The last poll is recent, so neither a tick nor a key triggers another.
    source.send(planned('n1'));
    tty.type('jk');
    expect(source.jobRequests).toHaveLength(6);
  });

  it('fetches only the topology in the ring view, and nothing if the ring is stable', async () => {
    const { tty, source, see } = open({ initialView: 'ring' }, [80, 24], changing());
    await see('joining, gets 49.8%');
    expect(source.jobRequests).toEqual(['n1 topology']);
    source.send(fakeTick({ ...SIX_NODES, second: 1 }));
    await tty.waitFor((screen) => !screen.includes('AFTER'), 'a stable ring');
    source.send(fakeTick({ ...SIX_NODES, second: 2 }));
    tty.type('jk');
    expect(source.jobRequests).toEqual(['n1 topology']);
  });

  it('reports a failure once and fetches a new plan immediately', async () => {
    const source = changing();
    source.topologyResponse = () => Promise.reject(new Error('KV_UNREACHABLE: no response'));
    const { see } = open({ initialView: 'ring' }, [80, 24], source);
    await see('cannot load the plan: KV_UNREACHABLE: no response');
    source.topologyResponse = async () => fakeTopology({ id: 20 });
    source.send(fakeTick({ ...SIX_NODES, second: 1, plan: { id: 20 } }));
    await see('joining, gets 49.8%');
    expect(source.jobRequests).toEqual(['n1 topology', 'n1 topology']);
  });

  it('never overlaps requests and stops while the display is frozen', async () => {
    const source = changing();
    const late = Promise.withResolvers<TopologyView>();
    source.topologyResponse = () => late.promise;
    const { tty, see } = open({ initialView: 'ring' }, [80, 24], source);
    await see('plan p-12');
    source.send(fakeTick({ ...SIX_NODES, second: 1, plan: { step: 'read-new' } }));
    await see('read-new');
    expect(source.jobRequests).toEqual(['n1 topology']);
    tty.type('p');
    await see('frozen');
    late.resolve(fakeTopology({}));
    source.send(planned('n1'));
    tty.type('6');
    await see('a plan is running');
    expect(source.jobRequests).toEqual(['n1 topology']);
    tty.type('p');
    await see('r-7c1e');
  });

  it('queries a large cluster a few nodes at a time', async () => {
    const source = new ScriptedSource((viewedFrom) =>
      fakeTick({ nodes: 40, second: 0, viewedFrom }),
    );
    const { see } = open({ initialView: 'jobs' }, [80, 24], source);
    await see('r-7c1e');
    expect(source.jobRequests).toHaveLength(12);
  });
});

describe('a plan action', () => {
  it('goes to the viewed node after confirmation, then refreshes the plan', async () => {
    const { tty, source, see, confirm } = open({ initialView: 'jobs' }, [80, 24], changing());
    await see('+ n6    joining');
    tty.type('z');
    await see('kv job pause p-12  y confirm');
    await see('no data moves until you resume');
    const before = source.jobRequests.length;
    confirm('y');
    await see('p-12 paused: no data moves until you press z again');
    expect(source.jobRequests[before]).toBe('n1 pause 12');
    await tty.waitFor(() => source.jobRequests.slice(before).includes('n1 topology'), 'a refresh');
    // Only one new stream was opened, so the action caused the refresh, not a timeout.
    expect(source.watchedNodes).toHaveLength(2);
    tty.type('C');
    confirm('y');
    await see('p-12 cancelled: the ring is unchanged');
    expect(source.jobRequests).toContain('n1 cancel 12');
  });

  it('cannot be confirmed by pasted text', async () => {
    const { tty, source, see, confirm } = open({ initialView: 'jobs' }, [80, 24], changing());
    await see('+ n6    joining');
    // A paste can arrive in one chunk or several.
    tty.type('Copy');
    tty.type('y');
    await see('kv job cancel p-12  y confirm');
    expect(source.jobRequests).not.toContain('n1 cancel 12');
    confirm('y');
    await see('p-12 cancelled: the ring is unchanged');
    expect(source.jobRequests).toContain('n1 cancel 12');
  });

  it('shows why it was refused', async () => {
    const source = changing();
    const { tty, see, confirm } = open({ initialView: 'jobs' }, [80, 24], source);
    await see('+ n6    joining');
    source.topologyResponse = () => Promise.reject(new Error('KV_PLAN_REFUSED: it has ended'));
    tty.type('z');
    confirm('y');
    await see('KV_PLAN_REFUSED: it has ended');
  });
});

describe('a snapshot', () => {
  it('is shown with its age and its space on all nodes, and can be ended', async () => {
    const row = {
      id: 'snapshot-0a1b',
      namespace: 'bank',
      timeMs: 0,
      ageMs: 12_000,
      keptBytes: 1024,
    };
    const source = new ScriptedSource((viewedFrom) => {
      const tick = fakeTick({ ...SIX_NODES, viewedFrom });
      const nodes = tick.status.nodes.map((one, at) =>
        at < 2 && one.report
          ? { ...one, report: { ...one.report, snapshots: { rows: [row] } } }
          : one,
      );
      return { ...tick, status: { ...tick.status, nodes } };
    });
    const { tty, see, confirm } = open({ initialView: 'jobs' }, [120, 40], source);
    await see('1 snapshot open');
    await see('12s old, keeps 2.0 KiB');
    tty.type('/snapshot\r');
    tty.type('C');
    await see('its readers fail');
    confirm('y');
    await see('snapshot-0a1b ended');
    expect(source.jobRequests).toContain('n1 cancel snapshot-0a1b');
  });
});

describe('a repair action', () => {
  it('goes to the driving node and reports the outcome', async () => {
    const { tty, source, see, confirm } = open({ initialView: 'jobs' }, [80, 24], changing());
    await see('r-7c1e');
    tty.type('jC');
    confirm('y');
    await see('r-7c1e cancelled: completed work is kept');
    expect(source.jobRequests).toContain('n2 cancel r-7c1e');
    source.cancelResponse = async () => fakeRepair({ state: 'done' });
    tty.type('C');
    confirm('y');
    await see('r-7c1e has already ended (done)');
    source.cancelResponse = async () => undefined;
    tty.type('C');
    confirm('y');
    await see('n2 no longer has a record of r-7c1e');
  });
});
