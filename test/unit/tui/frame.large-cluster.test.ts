import { describe, expect, it } from 'vitest';
import { StatusCluster, type ClusterShape } from '../../../bench/size/status-cluster.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { actOnHints } from '../../../src/tui/operations/act-on-hints.js';
import { overviewRows } from '../../../src/tui/state/rows.js';
import type { ViewName } from '../../../src/tui/state/state.js';
import { Bench } from './states.js';
import { frame, plain, THEMES } from './themes.js';

/** The last host is dead, and n500 alone suspects n1. */
const sees: ClusterShape['sees'] = (observer, member) =>
  member >= 596 ? 'down' : observer === 499 && member === 0 ? 'suspect' : 'up';
const shape = { members: 600, nodesPerHost: 4, vnodes: 1, sees };
const tick = await new StatusCluster(shape, systemEnv().clock).admin.tick(0);

const open = (view: ViewName): Bench => new Bench(120, 30, view).tick(tick);
const text = ({ state }: Bench): string => frame(state, THEMES.ascii).map(plain).join('\n');

describe('the dashboard of a large cluster', () => {
  it('starts with the unusual nodes, their host, and one alert for it', () => {
    expect(text(open('overview'))).toMatch(
      />x n597 +down \S+ +db150 [^]*alerts 1 [^]*host db150 down/,
    );
  });

  it('filters by exactly one host', () => {
    const { state } = open('overview').do({ type: 'filter', text: 'host=db1' });
    expect(overviewRows(state).map(({ name }) => name)).toEqual(['n1', 'n2', 'n3', 'n4']);
  });

  it('starts the matrix and the views of a node with the peer that disagrees', () => {
    expect(text(open('gossip').do({ type: 'toggle', what: 'matrix' }))).toMatch(
      /> +n500 +\? +x +x/,
    );
    expect(text(open('node'))).toMatch(/>\? n500 +suspect.*\n +n2 +up/);
  });

  it('sends a hint command to a few nodes at a time', async () => {
    let [running, max] = [0, 0];
    const hints = async (): Promise<{ node: string; hints: number }> => {
      max = Math.max(max, ++running);
      await Promise.resolve();
      running -= 1;
      return { node: '', hints: 1 };
    };
    const end = await actOnHints(
      { of: 'hints', action: 'pause', target: 'n600' },
      { hints },
      tick.status.nodes,
    );
    expect([end.text, max]).toEqual(['596 hints for n600 paused', 16]);
  });
});
