import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { saveSnapshot } from '../../../src/tui/effects/snapshot.js';
import { defined } from '../../support/defined.js';
import { HOT_VIEW } from '../../support/views/traffic-views.js';
import { busy } from './states.js';
import type { HintsDone } from '../../../src/core/views/hint-views.js';
import { ENTER, LEAVE, open } from './open-dashboard.js';

describe('the dashboard', () => {
  it("looks up a key's owners and reports a failed lookup", async () => {
    const { tty, source, see } = open({ initialView: 'ring' });
    await see('replica sets');
    tty.type('guser:1042\r');
    const screen = await see('quorum 2 of 3 reachable');
    expect(screen).toMatch(/ 1 n2 primary +up +present +1\.4 KiB/);
    expect(screen).toContain('0x6b3f90c2 41.9%');
    source.ownersError = new Error('KV_UNREACHABLE: no node responded');
    tty.type('gother\r');
    await see('KV_UNREACHABLE: no node responded');
    tty.type('\x1b');
    await tty.waitFor((text) => !text.includes('key other'), 'no key');
  });

  it('turns sample traffic on and off with L, and says why it cannot start', async () => {
    const traffic = {
      isOn: false,
      start: async () => ((traffic.isOn = true), 'it runs'),
      stop: () => ((traffic.isOn = false), 'it has ended'),
    };
    const { tty, see } = open({ traffic, stopsCluster: true });
    await see('L start traffic');
    tty.type('L');
    await see('it runs');
    tty.type('L');
    await see('it has ended');
    traffic.start = () => Promise.reject(new Error('no quorum'));
    tty.type('L');
    await see('no traffic: no quorum');
  });

  it('names the namespace if no owner has the key', async () => {
    const { tty, source, see } = open({ initialView: 'ring' });
    await see('replica sets');
    source.hasKeys = false;
    tty.type('gbalance\r');
    expect(await see('quorum 2 of 3 reachable')).toContain('key balance in default');
  });

  it('sends a hint command to every responding node and reports the results', async () => {
    const { tty, source, see, confirm } = open({ initialView: 'hints' });
    await see('hints for n4');
    tty.type('P');
    await see('kv hints pause n4  y confirm');
    expect(source.acted).toEqual([]);
    const one = Promise.withResolvers<HintsDone>();
    source.hintsResponse = async ({ name }) =>
      name === 'n1' ? await one.promise : { node: name, hints: 10 };
    confirm('y');
    await see('kv hints pause n4 ...');
    expect([...source.acted].sort()).toEqual(
      ['n1', 'n2', 'n3', 'n5', 'n6'].map((n) => `${n} pause n4`),
    );
    tty.type('P');
    confirm('y');
    await see('wait: kv hints pause n4 is still running');
    expect(source.acted).toHaveLength(5);
    one.resolve({ node: 'n1', hints: 5 });
    await see('45 hints for n4 paused');
    source.hintsResponse = async ({ name }) => {
      if (name === 'n3') throw new Error('KV_UNREACHABLE: connection refused');
      return { node: name, hints: 1 };
    };
    tty.type('P');
    confirm('y');
    await see('failed on n3: KV_UNREACHABLE: connection refused; others: 4 hints for n4 paused');
  });

  it('copies the selected row with OSC 52', async () => {
    const { tty, see } = open();
    await see('alerts');
    tty.type('jc');
    await see('copied n2');
    expect(tty.written()).toContain(`\x1b]52;c;${Buffer.from('n2').toString('base64')}\x07`);
  });

  it('ignores ctrl-z on Windows, which cannot suspend a process', async () => {
    const { tty, see } = open();
    await see('alerts');
    const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    tty.type('\x1a');
    platform.mockRestore();
    expect(kill).not.toHaveBeenCalled();
  });

  it('restores the terminal on ctrl-z, stops the process group and redraws on resume', async () => {
    const { tty, see } = open();
    await see('alerts');
    const before = tty.written().length;
    const seen: unknown[] = [];
    const kill = vi.spyOn(process, 'kill').mockImplementation((pid, signal) => {
      seen.push(pid, signal, tty.isRaw(), tty.written().slice(before).endsWith(LEAVE));
      return true;
    });
    tty.type('\x1a');
    kill.mockRestore();
    expect(seen).toEqual([0, 'SIGTSTP', false, true]);
    expect(tty.isRaw()).toBe(true);
    expect(tty.written().slice(before)).toContain(ENTER);
    await see('alerts');
    expect(tty.isAlternate()).toBe(true);
  });

  it('redraws the screen on ctrl-l', async () => {
    const { tty, see } = open();
    await see('alerts');
    const before = tty.written().length;
    tty.type('\x0c');
    expect(tty.written().slice(before)).toMatch(/^\x1b\[\?2026h.*\x1b\[2J[^]*alerts/);
  });
});

describe('a snapshot', () => {
  let folder = '';
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'kv-dashboard-'));
  });
  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  it('is saved as JSON and text, and never overwrites a file', async () => {
    const { tty, see } = open({ folder });
    await see('alerts');
    tty.type('p\x13');
    await see(/saved kv-dashboard-\d{8}-\d{6}\.json and \.txt/);
    const [json = '', text = ''] = readdirSync(folder).sort();
    const saved: unknown = JSON.parse(readFileSync(join(folder, json), 'utf8'));
    expect(saved).toMatchObject({
      schemaVersion: 1,
      viewedFrom: 'n1',
      result: { view: 'overview' },
    });
    expect(readFileSync(join(folder, text), 'utf8')).toContain('ranges 640: 324 full');
    // The display is frozen, so the second snapshot gets the same name.
    tty.type('\x13');
    await see('not saved: EEXIST');
  });

  it('has the rows of the Hot view, as `kv hot --json` does', async () => {
    const binary = { ...defined(HOT_VIEW.keys[0]), key: Uint8Array.of(0xff) };
    const view = { ...HOT_VIEW, keys: [...HOT_VIEW.keys.slice(0, 2), binary] };
    const bench = busy([80, 24], 'hot');
    bench.do({ type: 'hot', hot: { query: {}, view, error: undefined } });
    const name = await saveSnapshot(bench.state, '', folder);
    const saved: unknown = JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8'));
    const keys = [
      { key: 'post:9', encoding: 'utf8', hot: true },
      { key: null, hidden: true },
      { key: '/w==', encoding: 'base64' },
    ];
    expect(saved).toMatchObject({ result: { hot: { keys, uncounted: view.uncounted } } });
  });
});
