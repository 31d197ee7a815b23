import type { WatchTick } from '../../../src/core/views/event-views.js';
import type { Action } from '../../../src/tui/state/actions.js';
import { commandsFor } from '../../../src/tui/input/keymap.js';
import type { Keystroke } from '../../../src/tui/input/keystrokes.js';
import { reduce } from '../../../src/tui/state/reducer.js';
import { initialState, type State, type ViewName } from '../../../src/tui/state/state.js';
import { fakeTick, SIX_NODES, START_MS, type FakeCluster } from '../../support/tui/fake-cluster.js';
import { fakeRepair, fakeTopology, LEAVES, JOINS } from '../../support/tui/fake-plan.js';
import { HOT_VIEW, withRouters } from '../../support/views/traffic-views.js';

/** Dashboard state without a terminal. The test applies actions and keys and controls the clock. */
export class Bench {
  state: State;
  #seconds = 0;

  constructor(columns: number, rows: number, view: ViewName = 'overview') {
    const size = { columns, rows };
    this.state = initialState(this.#now(), { size, intervalMs: 1000, view });
  }

  #now(): State['now'] {
    return { monoMs: 5000 + this.#seconds * 1000, wallMs: START_MS + this.#seconds * 1000 };
  }

  do(action: Action): this {
    this.state = reduce(this.state, { action, now: this.#now() });
    return this;
  }

  wait(seconds: number): this {
    this.#seconds += seconds;
    return this.do({ type: 'time' });
  }

  tick(tick: WatchTick): this {
    this.do({ type: 'tick', tick });
    return this.do({ type: 'link', link: { kind: 'live', node: tick.status.viewedFrom } });
  }

  /**
   * Applies the keystrokes and returns their effects. Allows reading time before answering a
   * prompt.
   */
  press(...keystrokes: readonly Keystroke[]): readonly unknown[] {
    const effects: unknown[] = [];
    for (const keystroke of keystrokes) {
      if (this.state.confirmation !== undefined) this.wait(0.5);
      for (const command of commandsFor(this.state, keystroke)) {
        if ('action' in command) this.do(command.action);
        else effects.push(command.effect);
      }
    }
    return effects;
  }
}

/** A dashboard with 30 s of history, 0.4 s after its last tick. */
export function seasoned(
  [columns, rows]: readonly [number, number],
  view: ViewName,
  cluster: FakeCluster = SIX_NODES,
): Bench {
  const bench = new Bench(columns, rows, view);
  // A long history is slow to build for a large cluster.
  const seconds = cluster.nodes > 100 ? 5 : 30;
  for (let second = 0; second < seconds; second++) {
    const events = second === 0 ? (cluster.events ?? []) : [];
    bench.tick(fakeTick({ ...cluster, second, events }));
    bench.wait(second === seconds - 1 ? 0.4 : 1);
  }
  return bench;
}

/** Many nodes, one of them down. */
export const MANY_NODES: FakeCluster = {
  nodes: 300,
  second: 0,
  states: { n17: ['down', 20] },
  events: SIX_NODES.events ?? [],
};

/** Three hint targets: one replaying, one paused and one whose hint window has closed. */
export const MISSED_WRITES: FakeCluster = {
  nodes: 6,
  second: 0,
  states: { n4: ['down', 12_000] },
  hints: {
    n4: { count: 12_345, bytes: 31_000_000, oldestS: 12_000 },
    n5: { count: 420, bytes: 900_000, oldestS: 65, state: 'replaying', perSecond: 1_300_000 },
    n6: { count: 3, bytes: 612, oldestS: 4, state: 'paused' },
  },
  marks: { n1: 12, n3: 1 },
};

/** A running plan in which one node joins. */
export const A_PLAN: FakeCluster = { ...SIX_NODES, plan: {} };

/** Two staged changes. */
export const STAGED: FakeCluster = { ...SIX_NODES, staged: [JOINS, LEAVES] };

/**
 * A dashboard with job data loaded: the plan preview, one running repair and one finished repair.
 */
export function atJobs(
  size: readonly [number, number],
  cluster: FakeCluster = A_PLAN,
  view: ViewName = 'jobs',
): Bench {
  const bench = seasoned(size, view, cluster);
  const isChanging = cluster.plan !== undefined || cluster.staged !== undefined;
  if (isChanging) {
    const topology = fakeTopology(cluster.plan, cluster.staged);
    bench.do({ type: 'topology', topology });
  }
  const ended = fakeRepair({
    ...{ id: 'r-0b52', state: 'done', node: 'n1', scope: 'node n4', step: '', at: '' },
    ...{ startedAtMs: 1_795_001_000_000, done: 640, away: [] },
  });
  for (const [i, sentBytes] of [32, 38].entries()) {
    const running = fakeRepair({ sentBytes: sentBytes * 1024 ** 2, done: 398 + 4 * i });
    const results = [
      { node: 'n2', jobs: { repairs: [running], others: [] }, problem: '' },
      { node: 'n1', jobs: { repairs: [ended], others: [] }, problem: '' },
    ];
    bench.do({ type: 'jobs', results }).wait(i === 0 ? 2 : 0);
  }
  const second = 32;
  bench.tick(fakeTick({ ...cluster, second, events: [] }));
  return bench.wait(0.4);
}

/** A dashboard with hot keys, routers and Redis listeners. */
export function busy([columns, rows]: readonly [number, number], view: ViewName): Bench {
  const tick = fakeTick(SIX_NODES);
  return new Bench(columns, rows, view)
    .tick({ ...tick, status: withRouters(tick.status) })
    .do({ type: 'hot', hot: { query: {}, view: HOT_VIEW, error: undefined } });
}
