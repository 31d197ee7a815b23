import { describe, expect, it } from 'vitest';
import { makeTheme } from '../../../src/tui/terminal/theme.js';
import { fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { seasoned, type Bench } from './states.js';
import { frame, plain } from './themes.js';

const theme = makeTheme({ color: false, ascii: true });
const footer = ({ state }: Bench): string =>
  frame(state, theme).slice(-2).map(plain).join('\n').trimEnd();

/** A dashboard that stops its cluster when it closes. */
function owner(isUsed: boolean, own = { sessions: 0, perSecond: 0 }): Bench {
  const bench = seasoned([80, 24], 'overview');
  bench.state = { ...bench.state, stopsCluster: true };
  if (isUsed) return bench;
  const tick = fakeTick(SIX_NODES);
  // The first node counts the dashboard as a client.
  const nodes = tick.status.nodes.map((node) => {
    if (node.report === undefined) return node;
    const { reads, writes } = node.report;
    const idle = {
      reads: { ...reads, perSecond: own.perSecond },
      writes: { ...writes, perSecond: 0 },
    };
    return {
      ...node,
      report: { ...node.report, ...idle, clientStreams: own.sessions + Number(node.viewing) },
    };
  });
  return bench.tick({ ...tick, status: { ...tick.status, nodes } });
}

const QUIT = [{ type: 'quit' }];

describe('q', () => {
  it('quits immediately if the cluster keeps running', () => {
    const bench = seasoned([80, 24], 'overview');
    expect(footer(bench)).toMatch(/q quit$/);
    expect(bench.press('q')).toEqual(QUIT);
  });

  it('is labelled "stop cluster" and stops an idle cluster immediately', () => {
    const bench = owner(false);
    expect(footer(bench)).toMatch(/q stop cluster$/);
    expect(bench.press('q')).toEqual(QUIT);
  });

  it("does not take the dashboard's own reads and sample traffic for clients", () => {
    const sending = owner(false, { sessions: 1, perSecond: 5 });
    expect(sending.do({ type: 'traffic', isOn: true }).press('q')).toEqual(QUIT);
    const reading = owner(false, { sessions: 1, perSecond: 5 });
    const browse = { ...reading.state.browse, namespaces: ['default'] };
    expect(reading.do({ type: 'browse', browse }).press('q')).toEqual(QUIT);
    expect(reading.wait(10).press('q')).toEqual([]);
  });

  it.each([[['q']], [[':', 'q', 'enter']]])(
    'asks first if clients are connected: %j',
    (keystrokes) => {
      const bench = owner(true);
      expect(bench.press(...keystrokes)).toEqual([]);
      expect(footer(bench)).toContain('clients are connected, and this stops the cluster');
      expect(bench.press('esc')).toEqual([]);
      expect(footer(bench)).toMatch(/q stop cluster$/);
      bench.press(...keystrokes);
      expect(bench.press('y')).toEqual(QUIT);
    },
  );

  it('can be bypassed with ctrl-c, which never prompts', () => {
    const bench = owner(true);
    expect(bench.press('ctrl-c')).toEqual(QUIT);
    bench.press('q');
    expect(bench.press('ctrl-c')).toEqual(QUIT);
  });
});
