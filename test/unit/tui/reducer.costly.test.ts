import { describe, expect, it } from 'vitest';
import { missedEvents } from '../../../src/tui/state/rows.js';
import { makeTheme } from '../../../src/tui/terminal/theme.js';
import { currentList, selectedId } from '../../../src/tui/views/registry.js';
import { TABBED_VIEWS } from '../../../src/tui/state/state.js';
import { fakeEvent, fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { Bench, MANY_NODES, seasoned, busy } from './states.js';
import { frame, plain } from './themes.js';

const theme = makeTheme({ color: false, ascii: true });
const text = ({ state }: Bench): string => frame(state, theme).map(plain).join('\n');
const visible = ({ state }: Bench): number => currentList(state).table.window.visible;

describe('the sort column', () => {
  it.each([60, 80, 120])('shows its full title at %i columns', (columns) => {
    for (const view of TABBED_VIEWS) {
      const isTraffic = view === 'hot' || view === 'routers';
      const bench = (isTraffic ? busy : seasoned)([columns, 24], view);
      for (const { id } of currentList(bench.state).sorts) {
        bench.do({ type: 'sort', column: id });
        // A truncated title ends in `~` instead of the arrow.
        expect(text(bench), `${view} by ${id}`).toMatch(/[A-Za-z\d][v^]( |$)/m);
      }
    }
  });
});

describe('the node table', () => {
  it('scrolls through 300 nodes and draws only the visible rows', () => {
    const bench = seasoned([80, 24], 'overview', MANY_NODES);
    expect(text(bench)).toContain('1-10/300');
    bench.press('G');
    expect(selectedId(bench.state)).toBe('n300');
    expect(text(bench)).toContain('291-300/300');
    expect(text(bench)).not.toMatch(/^.{3}n1 /m);
    bench.press('ctrl-u', 'k');
    expect(selectedId(bench.state)).toBe(`n${300 - Math.floor(visible(bench) / 2) - 1}`);
    bench.press('home', 'pgdn', 'j');
    expect(selectedId(bench.state)).toBe(`n${visible(bench) + 1}`);
    bench.press('home', 'k');
    // The node that is down comes first.
    expect(selectedId(bench.state)).toBe('n17');
  });

  it('keeps the selected node when the sort order changes', () => {
    const bench = seasoned([80, 24], 'overview', MANY_NODES);
    bench.press('j', 'j', 'j', 's', 's', 's', 's');
    expect(selectedId(bench.state)).toBe('n3');
    expect(text(bench)).toMatch(/LOADv/);
    expect(text(bench)).toMatch(/^> {2}n3 /m);
  });

  it('selects the nearest row when the selected node disappears', () => {
    const bench = seasoned([80, 24], 'overview');
    bench.press('G', 'k');
    expect(selectedId(bench.state)).toBe('n5');
    bench.tick(fakeTick({ nodes: 4, second: 31 }));
    expect(selectedId(bench.state)).toBe('n4');
  });
});

describe('a table', () => {
  it('filters as you type and cycles through matches with n and N', () => {
    const bench = seasoned([80, 24], 'overview', MANY_NODES);
    bench.press('/', 'n', '2', '9');
    expect(currentList(bench.state).ids).toHaveLength(11);
    expect(text(bench)).toContain('filter n29');
    bench.press('enter', 'N');
    expect(selectedId(bench.state)).toBe('n299');
    bench.press('n');
    expect(selectedId(bench.state)).toBe('n29');
  });

  it('inverts the filter with ! and clears it with esc', () => {
    const bench = seasoned([80, 24], 'overview');
    bench.press('/', '!', 'u', 'p', 'enter');
    expect(currentList(bench.state).ids).toEqual(['n4', 'n6']);
    bench.press('/', 'x', 'esc');
    expect(currentList(bench.state).ids).toEqual(['n4', 'n6']);
    bench.press('esc');
    expect(currentList(bench.state).ids).toHaveLength(6);
  });

  it('sorts by each column in turn, reverses and returns to the default order', () => {
    const bench = seasoned([80, 24], 'ring');
    const ids = (): readonly string[] => currentList(bench.state).ids;
    const before = ids();
    bench.press('s');
    expect(ids()).toEqual(before);
    bench.press('S');
    expect(ids()).toEqual([...before].reverse());
    bench.press('esc');
    expect(ids()).toEqual(before);
    const sorts = currentList(bench.state).sorts.length;
    bench.press(...Array.from({ length: sorts + 1 }, () => 's'));
    expect(bench.state.places.ring.sort).toBeUndefined();
  });
});

describe('views', () => {
  it('are switched with digits, tab and -', () => {
    const bench = seasoned([80, 24], 'overview');
    const after = (...keystrokes: string[]): string => {
      bench.press(...keystrokes);
      return bench.state.view;
    };
    expect(after('3')).toBe('gossip');
    expect(after('-')).toBe('overview');
    expect(after('-')).toBe('gossip');
    expect(after('tab', 'tab')).toBe('hints');
    expect(after('tab')).toBe('jobs');
    expect(after('tab')).toBe('events');
    expect(after('tab')).toBe('hot');
    expect(after('tab')).toBe('keys');
    expect(after('tab')).toBe('latency');
    expect(after('tab')).toBe('overview');
    expect(after('shift-tab')).toBe('latency');
    expect(['1', '2', '3', '4', '5', '6', '7', '8', '9', '0'].map((key) => after(key))).toEqual(
      TABBED_VIEWS,
    );
    expect(after('7')).toBe('events');
    expect(after('?')).toBe('help');
    expect(after('?')).toBe('events');
  });

  it('return from node details to the originating view on esc, even after help', () => {
    const bench = seasoned([80, 24], 'gossip');
    bench.press('j', 'enter');
    expect(text(bench)).toContain('how peers see n2');
    bench.press(']', '?', 'esc');
    expect(bench.state.view).toBe('node');
    expect(text(bench)).toContain('how peers see n3');
    bench.press('esc');
    expect(bench.state.view).toBe('gossip');
    expect(selectedId(bench.state)).toBe('n2');
  });

  it('have their own keys listed first in help', () => {
    const bench = seasoned([80, 24], 'ring');
    bench.press('?');
    expect(text(bench)).toMatch(/ring +g +look up a key/);
    bench.press('/', 'O', 'S', 'C');
    expect(currentList(bench.state).ids).toEqual(['everywhere c']);
  });
});

describe('events', () => {
  it('are listed once each, newest first, even if they arrive twice or late', () => {
    const bench = seasoned([80, 24], 'events');
    const late = fakeEvent(1, 300, { node: 'n2', message: 'late' });
    bench.do({ type: 'events', events: [...(SIX_NODES.events ?? []), late] });
    const { events } = bench.state.facts;
    expect(events).toHaveLength(5);
    expect(text(bench).indexOf('n4 suspected')).toBeLessThan(text(bench).indexOf('late'));
    expect(text(bench).indexOf('late')).toBeLessThan(text(bench).indexOf('n6 joins'));
  });

  it('count as missed after a sequence gap, but not after a sequence reset', () => {
    const at = (sequence: number, secondsAgo: number): ReturnType<typeof fakeEvent> =>
      fakeEvent(sequence, secondsAgo, { message: 'x' });
    expect(missedEvents([at(1, 9), at(2, 8), at(6, 7)])).toBe(3);
    expect(missedEvents([at(7, 9), at(1, 8), at(2, 7)])).toBe(0);
  });

  it('do not move the selection until following resumes', () => {
    const bench = seasoned([80, 24], 'events');
    bench.press('j');
    const chosen = selectedId(bench.state);
    const fresh = fakeEvent(9, -40, { message: 'fresh' });
    bench.tick(fakeTick({ ...SIX_NODES, second: 41, events: [fresh] }));
    expect(selectedId(bench.state)).toBe(chosen);
    expect(text(bench)).toContain('f to follow');
    bench.press('f');
    expect(text(bench)).toMatch(/^> .*fresh/m);
  });

  it('can be filtered by severity and shown in full', () => {
    const bench = seasoned([80, 24], 'events');
    bench.press('v', 'v');
    expect(currentList(bench.state).ids).toHaveLength(1);
    bench.press('w', 't');
    expect(text(bench)).toContain('full text');
    expect(text(bench)).toContain('3m41s');
  });

  it('are limited to the latest 5000', () => {
    const bench = seasoned([80, 24], 'events');
    const events = Array.from({ length: 6000 }, (_, i) =>
      fakeEvent(i + 10, -i, { message: String(i) }),
    );
    bench.do({ type: 'events', events });
    expect(bench.state.facts.events).toHaveLength(5000);
    expect(bench.state.facts.events.at(-1)?.message).toBe('5999');
  });
});

describe('history', () => {
  it('keeps 60 ticks and leaves a gap where a node was silent', () => {
    const bench = new Bench(80, 24);
    for (let second = 0; second < 70; second++) {
      const states = second === 68 ? { n2: ['down', 1] as const } : {};
      bench.tick(fakeTick({ nodes: 3, second, states }));
    }
    const trend = bench.state.facts.history.nodes.get('n2');
    expect(trend?.readP99).toHaveLength(60);
    expect(trend?.readP99.at(-2)).toBeUndefined();
    expect(trend?.readP99.at(-1)).toBeGreaterThan(0);
  });
});
