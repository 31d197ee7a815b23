import { describe, expect, it } from 'vitest';
import { fakeLatency } from '../../../support/tui/fake-latency.js';
import { open } from '../open-dashboard.js';
import { busy, type Bench } from '../states.js';
import { frame, plain, snapshot, THEMES } from '../themes.js';

function text({ state }: Bench): string {
  return frame(state, THEMES.mono).map(plain).join('\n');
}

describe('the Hot and Routers views', () => {
  it.each([
    ['hot', 60, 15],
    ['hot', 80, 24],
    ['routers', 60, 15],
    ['routers', 120, 15],
  ] as const)('draw %s at %ix%i', async (view, columns, rows) => {
    const lines = frame(busy([columns, rows], view).state, THEMES.mono);
    await expect(snapshot(lines)).toMatchFileSnapshot(
      `../frames/${view}-${columns}x${rows}-mono.txt`,
    );
  });

  it('filter and copy keys, and never show the latest keys as peaks', () => {
    const bench = busy([80, 24], 'hot');
    bench.press('/', 'c', 'a', 'enter');
    expect(text(bench)).not.toContain('post:9');
    expect(bench.press('c')).toEqual([{ type: 'copy', text: '{cart}*' }]);
    bench.press('t');
    expect(text(bench)).toMatch(/peaks of the last hour[^]*loading/);
    bench.do({ type: 'hot', hot: { query: { sinceMs: 1 }, view: undefined, error: 'too old' } });
    expect(text(bench)).toContain('cannot load: too old');
  });

  it('add routers and Redis to the Overview and the Node view', () => {
    const bench = busy([80, 24], 'overview');
    expect(text(bench)).toContain(
      'routers: 1 up, 1 draining, 1 silent   redis: 24 connections, 3000 commands/s',
    );
    bench.press('enter');
    expect(text(bench)).toMatch(/redis +db1:6379[^]*12 connections/);
  });

  it('ask for keys only once the Hot view is open', async () => {
    const { tty, source, see } = open();
    await see('6 nodes');
    expect(source.hotQueries).toEqual([]);
    tty.type('8');
    await see('post:9');
    tty.type('t');
    await see('PEAK AT');
    expect(source.hotQueries.at(-1)).toMatchObject({ sinceMs: 3_600_000 });
  });
});

describe('the Latency view', () => {
  const diagnosed = (size: readonly [number, number], nodes: number): Bench =>
    busy(size, 'latency').do({
      type: 'latency',
      latency: { isHour: false, view: fakeLatency(nodes) },
    });

  it.each([
    [60, 15, 6],
    [80, 24, 1_200],
    [140, 20, 6],
  ])('fits %ix%i with %i nodes, and shows the slow one', async (columns, rows, nodes) => {
    const drawn = snapshot(frame(diagnosed([columns, rows], nodes).state, THEMES.mono));
    expect(drawn).toMatch(new RegExp(`n${nodes} .*PPPP`));
    await expect(drawn).toMatchFileSnapshot(`../frames/latency-${columns}x${rows}-mono.txt`);
  });

  it('filters nodes, never shows the present as the hour, and says why it cannot load', () => {
    const bench = diagnosed([80, 24], 6);
    bench.press('/', 'x', 'enter');
    expect(text(bench)).toContain('no nodes match');
    bench.press('t');
    expect(text(bench)).toContain('loading');
    bench.do({ type: 'latency', latency: { isHour: true, view: 'too old' } });
    expect(text(bench)).toContain('cannot load: too old');
  });

  it('asks the nodes only once it is open', async () => {
    const { tty, source, see } = open();
    await see('6 nodes');
    expect(source.latencyCalls).toBe(0);
    tty.type('%');
    await see('last 10s');
    tty.type('t');
    await see('last 1h');
  });
});
