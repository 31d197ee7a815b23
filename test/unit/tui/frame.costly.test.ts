import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { textWidth } from '../../../src/host/text-width.js';
import type { ViewName } from '../../../src/tui/state/state.js';
import { fakeTick, type FakeCluster } from '../../support/tui/fake-cluster.js';
import { fakeOwners } from '../../support/tui/fake-source.js';
import { A_PLAN, atJobs, Bench, MANY_NODES, MISSED_WRITES, seasoned, STAGED } from './states.js';
import { frame, plain, THEMES, snapshot, LOOKS } from './themes.js';

const VIEWS: readonly ViewName[] = [
  'overview',
  'ring',
  'gossip',
  'node',
  'hints',
  'jobs',
  'events',
  'help',
];

const QUIET: FakeCluster = { nodes: 3, second: 0 };

function text({ state }: Bench): string {
  return frame(state, THEMES.mono).map(plain).join('\n');
}

describe('golden frames', () => {
  for (const view of VIEWS) {
    for (const [columns, rows, options] of LOOKS) {
      it(`${view} at ${columns}x${rows}, ${options}`, async () => {
        const { state } = seasoned([columns, rows], view);
        const golden = `frames/${view}-${columns}x${rows}-${options}.txt`;
        await expect(snapshot(frame(state, THEMES[options]))).toMatchFileSnapshot(golden);
      });
    }
  }

  it('the matrix', async () => {
    const bench = seasoned([80, 24], 'gossip');
    bench.press('M');
    await expect(snapshot(frame(bench.state, THEMES.mono))).toMatchFileSnapshot(
      'frames/matrix-80x24-mono.txt',
    );
  });

  it('the owners of a key', async () => {
    const bench = seasoned([80, 24], 'ring');
    const owners = fakeOwners(new Uint8Array());
    bench.do({ type: 'lookup', lookup: { key: 'user:1042', owners, error: undefined } });
    await expect(snapshot(frame(bench.state, THEMES.colour))).toMatchFileSnapshot(
      'frames/owners-80x24-colour.txt',
    );
  });

  it('hints for several nodes, and slots that need repair', async () => {
    const { state } = seasoned([80, 24], 'hints', MISSED_WRITES);
    await expect(snapshot(frame(state, THEMES.colour))).toMatchFileSnapshot(
      'frames/missed-80x24-colour.txt',
    );
  });

  it('a confirmation prompt', async () => {
    const bench = seasoned([80, 24], 'hints');
    bench.press('P');
    await expect(snapshot(frame(bench.state, THEMES.mono))).toMatchFileSnapshot(
      'frames/question-80x24-mono.txt',
    );
  });

  it('a lost node', async () => {
    const bench = seasoned([80, 24], 'gossip').wait(1);
    const sinceMs = bench.state.now.monoMs;
    const reason = 'connection reset';
    bench.do({ type: 'link', link: { kind: 'lost', node: 'n1', sinceMs, reason, trying: 'n2' } });
    bench.wait(4);
    await expect(snapshot(frame(bench.state, THEMES.colour))).toMatchFileSnapshot(
      'frames/lost-80x24-colour.txt',
    );
  });

  it('full disks, on the smallest screen', async () => {
    const bench = seasoned([60, 15], 'overview');
    const tick = fakeTick({ nodes: 3, second: 31 });
    const { status } = tick;
    const ranges = { ...status.ranges, readOnly: status.ranges.total };
    bench.tick({ ...tick, status: { ...status, health: 'CRITICAL', ranges } });
    await expect(snapshot(frame(bench.state, THEMES.mono))).toMatchFileSnapshot(
      'frames/full-disks-60x15-mono.txt',
    );
  });

  it('many nodes', async () => {
    const bench = seasoned([80, 24], 'overview', MANY_NODES);
    bench.press('G', 's', 's');
    await expect(snapshot(frame(bench.state, THEMES.mono))).toMatchFileSnapshot(
      'frames/many-80x24-mono.txt',
    );
  });
});

describe('every frame', () => {
  const keys = fc.constantFrom(
    ...[
      '1',
      '2',
      '3',
      '4',
      '5',
      '?',
      'j',
      'k',
      'G',
      'g',
      'home',
      'ctrl-d',
      'pgdn',
      's',
      'S',
      'M',
      'l',
      'w',
      'e',
      'p',
    ],
    ...[
      '/',
      ':',
      'n',
      'N',
      '!',
      '6',
      '7',
      '8',
      '9',
      'tab',
      'enter',
      'esc',
      'backspace',
      'space',
      'v',
      't',
      'z',
      'C',
      'y',
      'f',
      '[',
      ']',
      '-',
      'x',
      'a',
      '0',
    ],
  );

  const sizes = fc.record({
    columns: fc.integer({ min: 1, max: 200 }),
    rows: fc.integer({ min: 1, max: 70 }),
  });

  it.each(VIEWS)('of %s fits a narrow screen that is tall enough for all its parts', (view) => {
    for (const { state } of [
      seasoned([80, 24], view, MISSED_WRITES),
      atJobs([80, 24], A_PLAN, view),
      atJobs([80, 24], STAGED, view),
    ])
      for (const columns of [60, 64, 72]) {
        const lines = frame({ ...state, size: { columns, rows: 70 } }, THEMES.mono);
        expect(lines.filter((line) => textWidth(line) > columns).map(plain)).toEqual([]);
      }
  });

  it('matches the screen height and fits its width after any keys', async () => {
    const six = seasoned([80, 24], 'overview');
    const many = seasoned([80, 24], 'overview', { ...MISSED_WRITES, ...MANY_NODES });
    const changing = atJobs([80, 24]);
    const staged = atJobs([80, 24], STAGED);
    await fc.assert(
      fc.property(
        sizes,
        fc.array(keys, { maxLength: 12 }),
        fc.constantFrom(six, many, changing, staged),
        (...[size, keystrokes, seen]) => {
          const bench = new Bench(size.columns, size.rows);
          bench.state = { ...seen.state, size };
          bench.press(...keystrokes);
          const lines = frame(bench.state, THEMES.colour);
          expect(lines).toHaveLength(size.rows);
          for (const line of lines) {
            expect(textWidth(line), plain(line)).toBeLessThanOrEqual(size.columns);
            expect(plain(line)).not.toMatch(/undefined|NaN|Infinity/);
          }
        },
      ),
      { numRuns: 150 },
    );
  });

  it('has the same text with and without colour, and only ASCII in ASCII mode', () => {
    const changing = ['ring', 'jobs', 'overview'] as const;
    for (const { state } of [
      ...VIEWS.map((view) => seasoned([80, 24], view)),
      ...changing.map((view) => atJobs([120, 40], A_PLAN, view)),
      atJobs([80, 24], STAGED),
    ]) {
      const colour = frame(state, THEMES.colour).map(plain);
      expect(frame(state, THEMES.ascii).map(plain).join('')).toMatch(/^[\x20-\x7e]*$/);
      expect(frame(state, THEMES.mono).map(plain)).toEqual(colour);
      const mono = frame(state, THEMES.mono);
      // Only bold, faint, inverse and their resets are allowed.
      expect(mono.join('').replace(/\x1b\[(1|2|7|22|27)m/g, '')).not.toContain('\x1b');
    }
  });

  it('keeps columns aligned for names in any script', () => {
    const bench = seasoned([80, 24], 'overview');
    const { tick } = bench.state.facts;
    if (tick === undefined) throw new Error('a seasoned bench has facts');
    const nodes = tick.status.nodes.map((node, i) => ({
      ...node,
      name: ['数据库', 'n\x1b[2J', 'ñandú'][i % 3]! + String(i),
    }));
    bench.tick({ ...tick, status: { ...tick.status, nodes } });
    const lines = frame(bench.state, THEMES.colour);
    for (const line of lines) expect(textWidth(line)).toBeLessThanOrEqual(80);
    expect(lines.map(plain).join('')).toContain('n?[2J');
  });
});

describe('a terminal that is too small', () => {
  it('shows the required size in one or two lines', () => {
    expect(text(new Bench(52, 12)).trimEnd()).toBe('terminal too small: need 60x15, have 52x12');
    expect(text(new Bench(20, 5)).split('\n').slice(0, 2)).toEqual(['need 60x15', 'have 20x5']);
    expect(text(new Bench(1, 1))).toBe('n');
    expect(text(seasoned([59, 40], 'ring')).trimEnd()).toBe(
      'terminal too small: need 60x15, have 59x40',
    );
  });

  it('ignores all keys except quit', () => {
    const bench = new Bench(20, 5);
    expect(bench.press('2', 'p', ':')).toEqual([]);
    expect(bench.state.view).toBe('overview');
    expect(bench.press('q')).toEqual([{ type: 'quit' }]);
  });
});

describe('as time passes, the display', () => {
  it('advances heartbeat ages and phi between ticks', () => {
    const bench = seasoned([80, 24], 'gossip');
    const age = (): number => Number(/n2 .*? ([\d.]+)s /.exec(text(bench))?.[1]);
    const phi = (): number => Number(/n2 .*s [━─]+ +([\d.]+)/.exec(text(bench))?.[1]);
    const [ageBefore, phiBefore] = [age(), phi()];
    bench.wait(0.5);
    expect(age()).toBeCloseTo(ageBefore + 0.5, 1);
    expect(phi()).toBeGreaterThan(phiBefore + 0.15);
  });

  it('does not change while frozen, and shows for how long', () => {
    const bench = seasoned([80, 24], 'gossip');
    bench.press('p');
    const body = (): string => text(bench).split('\n').slice(1).join('\n');
    const before = body();
    bench
      .wait(6)
      .tick(fakeTick({ nodes: 6, second: 36 }))
      .wait(6);
    expect(text(bench)).toContain('frozen 00:12');
    expect(body()).toBe(before);
    bench.press('space');
    expect(text(bench)).not.toContain('frozen');
    expect(body()).not.toBe(before);
  });

  it('dims stale data and shows its age', () => {
    const bench = seasoned([80, 24], 'overview');
    const sinceMs = bench.state.now.monoMs;
    bench.do({
      type: 'link',
      link: { kind: 'lost', node: 'n1', sinceMs, reason: '', trying: 'n2' },
    });
    bench.wait(4);
    expect(text(bench)).toContain('lost n1 4s, trying n2   data 4.4s old');
    expect(text(bench).split('\n')[0]).toContain('UNKNOWN');
    const body = frame(bench.state, THEMES.colour).slice(3, -2).join('');
    expect(new Set(body.match(/(?<=\x1b\[)\d+/g))).toEqual(new Set(['2', '22']));
  });

  it('stops extrapolating ages when a tick is overdue', () => {
    const bench = seasoned([80, 24], 'gossip');
    const phis = (): readonly number[] =>
      [...text(bench).matchAll(/ ([\d.]+)[ !][━─]/g)].map(([, phi]) => Number(phi));
    const before = phis();
    expect(before.length).toBeGreaterThan(3);
    bench.wait(3);
    for (const [i, phi] of phis().entries()) expect(phi).toBeLessThanOrEqual(before[i]!);
  });

  it('reports a silent stream before giving up on it', () => {
    const bench = seasoned([80, 24], 'overview').wait(3.2);
    expect(text(bench)).toContain('no tick from n1 for 3.6s');
  });
});

describe("a node's disk usage", () => {
  const reported = (columns: number, log: NonNullable<FakeCluster['log']>): string =>
    /on disk +(.*\S)/.exec(text(seasoned([columns, 24], 'node', { ...QUIET, log })))?.[1] ?? '';

  it.each([
    [{}, '319 GiB, 49 GiB of it garbage', ''],
    [
      { stuckSegments: 2, stuckBytes: 5 * 1024 ** 3 },
      '319 GiB, 5.0 GiB cannot be freed',
      ': check the disk',
    ],
    [{ migration: { leftBytes: 1024 ** 3, waitsFor: '' } }, '319 GiB, 1.0 GiB to upgrade', ''],
    [
      { migration: { leftBytes: 1024 ** 3, waitsFor: '2.0 GiB of free space' } },
      '319 GiB, 1.0 GiB to upgrade',
      ': needs 2.0 GiB of free space',
    ],
  ])('includes the state of the record log: %j', (log, first, rest) => {
    expect(reported(120, log)).toBe(first + rest);
    expect(reported(80, log).startsWith(first)).toBe(true);
  });
});
