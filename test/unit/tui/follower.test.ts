import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { unlessAborted } from '../../../src/stdx/on-abort.js';
import { withDeadline } from '../../../src/tui/effects/deadline.js';
import { Follower, nextCandidate } from '../../../src/tui/effects/follower.js';
import { initialState } from '../../../src/tui/state/state.js';
import { Store } from '../../../src/tui/state/store.js';
import { fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { greeting } from './open-dashboard.js';
import { ScriptedSource } from './scripted-source.js';

const { nodes } = fakeTick({
  ...SIX_NODES,
  states: { n1: ['suspect', 3], n4: ['down', 9] },
}).status;

describe('nextCandidate', () => {
  it('returns each node once, in the order up, suspect, down', () => {
    const tried = new Set<string>();
    const order: string[] = [];
    for (;;) {
      const next = nextCandidate(nodes, tried);
      if (next === undefined) break;
      order.push(next.name);
      tried.add(next.name);
    }
    expect(order).toEqual(['n2', 'n3', 'n5', 'n6', 'n1', 'n4']);
  });

  it("includes the node's address", () => {
    expect(nextCandidate(nodes, new Set())).toEqual({ name: 'n2', address: '10.0.0.12:7400' });
  });
});

describe('a viewed node that is silent for too long', () => {
  /**
   * Follows n1, which goes silent after its first tick. `stop` simulates SIGSTOP, a delay and
   * SIGCONT.
   */
  async function followed() {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    const size = { columns: 80, rows: 24 };
    const moment = { monoMs: 0, wallMs: 0 };
    const state = initialState(moment, { size, intervalMs: 1000, view: 'overview' });
    const store = new Store(state, () => ({ monoMs: nowMs, wallMs: nowMs }));
    const source = new ScriptedSource(greeting);
    const follower = new Follower({
      source,
      state: () => store.state,
      dispatch: (action) => store.dispatch(action),
    });
    const done = follower.run();
    onTestFinished(async () => {
      follower.stop();
      await done;
      store.close();
      vi.useRealTimers();
      vi.restoreAllMocks();
    });
    const pass = async (ms: number): Promise<void> => {
      nowMs += ms;
      await vi.advanceTimersByTimeAsync(ms);
    };
    await pass(10);
    const stop = (ms: number): void => void (nowMs += ms);
    return { source, pass, stop };
  }

  it('is replaced by the next one', async () => {
    const { source, pass } = await followed();
    await pass(4100);
    expect(source.watchedNodes).toEqual([undefined, 'n2']);
  });

  it('is retried if the dashboard process was paused', async () => {
    const { source, pass, stop } = await followed();
    stop(5000);
    await pass(4000);
    await pass(200);
    expect(source.watchedNodes).toEqual([undefined, 'n1']);
  });

  it('is retried if it closed the connection while the dashboard process was paused', async () => {
    const { source, pass, stop } = await followed();
    stop(60_000);
    source.break();
    await pass(200);
    expect(source.watchedNodes).toEqual([undefined, 'n1']);
    source.break();
    await pass(200);
    expect(source.watchedNodes).toEqual([undefined, 'n1', 'n2']);
  });
});

describe('waiting for a promise', () => {
  const never = new Promise<string>(() => undefined);

  it('fails at the deadline', async () => {
    await expect(withDeadline(never, 1, 'too late')).rejects.toThrow('too late');
    await expect(withDeadline(Promise.resolve('in time'), 1000, 'too late')).resolves.toBe(
      'in time',
    );
  });

  it('stops on abort, even if the signal was already aborted', async () => {
    const controller = new AbortController();
    const waiting = unlessAborted(never, controller.signal);
    controller.abort();
    await expect(waiting).resolves.toBeUndefined();
    await expect(unlessAborted(never, controller.signal)).resolves.toBeUndefined();
    await expect(unlessAborted(Promise.resolve(1), new AbortController().signal)).resolves.toBe(1);
  });
});
