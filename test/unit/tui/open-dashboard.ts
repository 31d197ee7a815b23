import { onTestFinished, vi } from 'vitest';
import { runDashboard, type DashboardOptions } from '../../../src/tui/main.js';
import { fakeTick, SIX_NODES } from '../../support/tui/fake-cluster.js';
import { makeTty, type Tty } from './make-tty.js';
import { ScriptedSource } from './scripted-source.js';

/** Escape sequences that take over and restore the terminal. */
export const ENTER = '\x1b[?1049h';
export const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l';

/** The first tick of a node. */
export const greeting = (viewedFrom: string): ReturnType<typeof fakeTick> =>
  fakeTick({ ...SIX_NODES, viewedFrom });

/** Longer than the delay before a prompt accepts confirmation. */
const READING_MS = 500;
const now = performance.now.bind(performance);

/** A dashboard on an in-memory terminal. */
export interface Running {
  readonly tty: Tty;
  readonly source: ScriptedSource;
  readonly done: Promise<void>;
  /** Waits until the text is on the screen. */
  readonly see: (text: string | RegExp) => Promise<string>;
  /** Answers a prompt after advancing the dashboard's clock by the reading time. Does not sleep. */
  readonly confirm: (key: string) => void;
  /** Advances the dashboard's clock without sleeping. */
  readonly pass: (ms: number) => void;
}

/** Runs a dashboard until the test ends. */
export function open(
  options: Partial<DashboardOptions> = {},
  [columns, rows]: readonly [number, number] = [80, 24],
  source = new ScriptedSource(greeting),
): Running {
  const tty = makeTty(columns, rows);
  const closing = new AbortController();
  const { stdin, stdout } = tty;
  const env = { LANG: 'C.UTF-8' };
  const { signal } = closing;
  const done = runDashboard(source, {
    stdin,
    stdout,
    stderr: stdout,
    env,
    intervalMs: 1000,
    signal,
    ...options,
  });
  let readMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + readMs);
  onTestFinished(async () => {
    closing.abort();
    await done.catch(() => undefined);
    clock.mockRestore();
  });
  const see: Running['see'] = (text) =>
    tty.waitFor(
      (screen) => (typeof text === 'string' ? screen.includes(text) : text.test(screen)),
      String(text),
    );
  const response: Running['confirm'] = (key) => {
    readMs += READING_MS;
    tty.type(key);
  };
  return { tty, source, done, see, confirm: response, pass: (ms) => void (readMs += ms) };
}
