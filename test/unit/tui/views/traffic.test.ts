import { describe, expect, it } from 'vitest';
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
