import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import { fakeEvent, fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { ENTER, greeting, LEAVE, open } from './open-dashboard.js';
import { ScriptedSource } from './scripted-source.js';
import { MANY_NODES } from './states.js';

describe('the dashboard in a terminal', () => {
  it('takes over the terminal, shows the cluster and restores the terminal on q', async () => {
    const { tty, done, see } = open();
    await see('4 up, 1 down, 1 joining');
    expect(tty.isAlternate()).toBe(true);
    expect(tty.isRaw()).toBe(true);
    tty.type('q');
    await done;
    expect(tty.isRaw()).toBe(false);
    expect(tty.written().split(ENTER)).toHaveLength(2);
    expect(tty.written().endsWith(LEAVE)).toBe(true);
  });

  it('leaves no listener behind', async () => {
    const events = [
      'exit',
      'uncaughtExceptionMonitor',
      'warning',
      'SIGTERM',
      'SIGINT',
      'SIGHUP',
      'SIGCONT',
    ];
    const counts = (): readonly number[] => events.map((event) => process.listenerCount(event));
    const before = counts();
    const { tty, done, see } = open();
    await see('alerts');
    expect(counts()).not.toEqual(before);
    tty.type('\x03');
    await done;
    expect(counts()).toEqual(before);
    expect(tty.stdout.listenerCount('resize')).toBe(0);
  });

  it('closes on abort', async () => {
    const closing = new AbortController();
    const { tty, done, see } = open({ signal: closing.signal });
    await see('alerts');
    closing.abort();
    await done;
    expect(tty.written().endsWith(LEAVE)).toBe(true);
  });

  it('shows the error of a view, takes keys meanwhile, and recovers', async () => {
    const source = new ScriptedSource((node) => {
      const tick = greeting(node);
      // A malformed view, which makes rendering throw.
      return { ...tick, status: { ...tick.status, ranges: undefined as never } };
    });
    const { tty, done, see } = open({}, [80, 24], source);
    await see('The overview view failed');
    tty.type('3');
    await see('The gossip view failed');
    source.send(greeting('n1'));
    await see('view of n1');
    tty.type('q');
    await done;
    expect(tty.isRaw()).toBe(false);
  });

  it('survives unknown keys, also in pieces, and random input', async () => {
    const { tty, see } = open({ readOnly: true });
    await see('alerts');
    for (const piece of ['\x1b[1;5Q', '\x1b', 'O', 'q', '\x1b[00', '1q']) tty.type(piece);
    const noise = await fc.sample(fc.uint8Array({ minLength: 100 }), { seed: 1, numRuns: 10 });
    // These keys quit, suspend, save a file or open the command line.
    for (const bytes of noise)
      tty.type(
        Buffer.from(bytes)
          .toString()
          .replace(/[q:\x03\x13\x1a]/g, '\x1b['),
      );
    tty.type('\x1b\x1b\x1b');
    tty.type('?:the-end');
    await see(':the-end');
    expect(tty.written()).not.toContain('bug in kv');
  });

  it('draws each view within the screen width', async () => {
    const { tty, see } = open({ ascii: true, color: false });
    await see('alerts');
    for (const [key, seen] of [
      ['2', 'replica sets'],
      ['3', 'PHI suspect'],
      ['M', 'peer liveness'],
      ['4', 'how peers see'],
      ['5', 'hints for n4'],
      ['6', 'r-7c1e'],
      ['7', 'severity: all'],
      ['?', 'type a command'],
    ] as const) {
      tty.type(key);
      const screen = await see(seen);
      for (const line of screen.split('\n')) expect(line.length).toBeLessThanOrEqual(80);
    }
  });

  it('handles arrow key sequences and a pasted command', async () => {
    const { tty, see } = open();
    await see('alerts');
    tty.type('\x1b[B\x1b[B');
    await see(/^> {2}n3 /m);
    tty.type(':node n5\r');
    await see('how peers see n5');
    tty.type('\x1b');
    await see('alerts');
  });

  it('filters as you type', async () => {
    const { tty, see } = open();
    await see('alerts');
    tty.type('/down');
    const screen = await see('filter down');
    expect(screen).toMatch(/^>x n4/m);
    expect(screen).not.toMatch(/^ . n5 /m);
    tty.type('\x7f\x7f\x7f\x7f\x7f');
    await see(/^ . n5 /m);
  });

  it('scrolls through 300 nodes', async () => {
    const { tty, see } = open({}, [80, 24], new ScriptedSource(() => fakeTick(MANY_NODES)));
    await see('1-10/300');
    tty.type('G');
    expect(await see('291-300/300')).toMatch(/^> {2}n300 /m);
  });
});

describe("Ink's output", () => {
  const at = (second: number): WatchTick => fakeTick({ ...SIX_NODES, second, events: [] });

  it('replaces only the rows that change, without clearing or scrolling', async () => {
    const { tty, source, see } = open({ initialView: 'gossip' });
    await see('round 218441');
    const before = tty.written().length;
    for (const second of [1, 2, 3]) {
      source.send(at(second));
      await see(`round ${218_441 + second}`);
    }
    tty.type(':');
    await see(/^ :/m);
    const changes = tty.written().slice(before);
    expect(changes).not.toMatch(/\x1b\[[23][JK]|1Overview/);
    expect([0, 1, 23].map((row) => tty.screen()[row]?.slice(0, 4))).toEqual([
      ' ord',
      ' 1Ov',
      ' :  ',
    ]);
  });

  it('keeps the last cell of a row that fills the screen', async () => {
    const { tty, see } = open();
    await see('alerts');
    tty.type('/n1');
    await see('filter n1');
    expect(tty.written()).not.toMatch(/─(\x1b\[\d+m)*\x1b\[K/);
  });

  it('skips frames while the terminal is busy, and then draws the newest', async () => {
    const { tty, source, see } = open({ initialView: 'gossip' });
    await see('round 218441');
    tty.setBusy(true);
    source.send(at(1));
    await see('round 218442');
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    for (const second of [2, 3]) {
      source.send(at(second));
      await vi.advanceTimersByTimeAsync(200);
    }
    vi.useRealTimers();
    tty.setBusy(false);
    await see('round 218444');
    expect(tty.written()).not.toContain('218443');
  });

  it('is sentences on the main screen for a screen reader', async () => {
    const { tty, see } = open({ env: { INK_SCREEN_READER: 'true' } }, [120, 24]);
    const screen = await see('q quit');
    await see('There is 1 alert.');
    expect(tty.screen().slice(1, 7)).toEqual([
      'Cluster orders-prod is degraded, as n1 sees it.',
      'It has 6 nodes: 4 up, 1 down, 1 joining.',
      'Of 640 ranges, 324 have all replicas, 316 miss a replica, and 0 have no quorum.',
      'There is 1 alert.',
      'Problem: n4 down: no reply to 1 direct and 3 indirect probes. Try: kv node show n4',
      'The selected node is n1, which is up.',
    ]);
    expect([tty.isAlternate(), /[^\n -~]/.test(screen)]).toEqual([false, false]);
  });
});

describe('a resized dashboard', () => {
  it('reports a terminal that is too small and keeps running', async () => {
    const { tty, see, done } = open({}, [20, 5]);
    expect(await see('have 20x5')).toBe('need 60x15\nhave 20x5\n\n\n');
    tty.resize(80, 24);
    await see('alerts');
    tty.resize(52, 12);
    await see('terminal too small: need 60x15, have 52x12');
    tty.resize(120, 40);
    await see('last 1 ticks');
    tty.type('q');
    await done;
  });

  it('fills the screen and keeps the key hints in the last row', async () => {
    const { tty, see } = open();
    await see('alerts');
    for (const [columns, rows] of [
      [100, 30],
      [60, 15],
      [120, 45],
      [80, 24],
    ] as const) {
      tty.resize(columns, rows);
      await tty.waitFor(() => {
        const lines = tty.screen();
        const [first = '', last = ''] = [lines[0], lines[rows - 1]];
        return first.includes('orders-prod') && last.endsWith('q quit');
      }, `the first and the last line in ${columns}x${rows}`);
    }
  });
});

describe('the viewed node', () => {
  it('is replaced when it is lost, and its data stays on screen meanwhile', async () => {
    // The dashboard tries n2 next, which stays silent until the test sends a tick.
    const source = new ScriptedSource((node) => (node === 'n2' ? undefined : greeting(node)));
    const { see } = open({}, [80, 24], source);
    await see('@n1');
    source.break();
    const screen = await see(/! lost n1 \ds, trying n2 {3}data [\d.]+s old {3}connection reset/);
    expect(screen).toContain('n4    down 3m12s');
    source.send(greeting('n2'));
    await see('@n2');
    await see('viewing n2: n1 was lost');
    expect(source.watchedNodes).toEqual([undefined, 'n2']);
  });

  it('is chosen from all nodes, live ones first', async () => {
    const source = new ScriptedSource(greeting);
    for (const name of ['n2', 'n3', 'n5']) source.refusing.add(name);
    const { see } = open({}, [80, 24], source);
    await see('@n1');
    source.refusing.add('n1');
    source.break();
    await see('@n6');
    expect(source.watchedNodes).toEqual([undefined, 'n2', 'n3', 'n5', 'n6']);
  });

  it('is retried if no node replies at startup', async () => {
    const source = new ScriptedSource(greeting);
    source.refusing.add('n1');
    const { see } = open({}, [80, 24], source);
    const screen = await see(/no node reached for \ds {3}connection refused/);
    expect(screen).toContain('no node has replied yet; retrying');
    source.refusing.clear();
    await see('@n1');
  });

  it('is changed by V', async () => {
    const { tty, source, see } = open({ initialView: 'gossip' });
    await see('view of n1');
    tty.type('jjV');
    await see('view of n3');
    expect(source.watchedNodes).toEqual([undefined, 'n3']);
  });

  it('is watched at the interval set with +', async () => {
    const { tty, source, see } = open();
    await see('alerts');
    tty.type('+');
    await see('1.25s');
    await tty.waitFor(() => source.intervals.length === 2, 'a second stream');
    expect(source.intervals).toEqual([1000, 1250]);
  });

  it('supplies events from before the dashboard started', async () => {
    const source = new ScriptedSource(greeting);
    source.past = [fakeEvent(77, 9, { node: 'n5', message: 'long ago' })];
    const { see } = open({ initialView: 'events' }, [80, 24], source);
    await see('long ago');
  });
});
