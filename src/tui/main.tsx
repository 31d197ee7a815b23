// This must be the first import, because it loads Ink.
import './terminal/load-ink.js';
import type { ReadStream, WriteStream } from 'node:tty';
import { render, type Instance } from 'ink';
import { App } from './App.js';
import { Dashboard } from './effects/dashboard.js';
import type { TickSource, TrafficSwitch } from './source.js';
import { initialState, type Moment, type ViewName } from './state/state.js';
import { Store } from './state/store.js';
import { readKeyboard } from './terminal/keyboard.js';
import { Terminal } from './terminal/terminal.js';
import { makeTheme, wantsAscii, wantsColor } from './terminal/theme.js';

export interface DashboardOptions {
  readonly stdin: ReadStream;
  readonly stdout: WriteStream;
  readonly stderr: WriteStream;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly intervalMs: number;
  /** Default: detected from the locale and TERM. */
  readonly ascii?: boolean | undefined;
  /** Default: on, unless the environment disables colour. */
  readonly color?: boolean | undefined;
  readonly initialView?: ViewName | undefined;
  /**
   * Whether quitting stops the cluster. If so, the key hints show it, and `q` asks for confirmation
   * when there are clients.
   */
  readonly stopsCluster?: boolean | undefined;
  readonly traffic?: TrafficSwitch | undefined;
  /** The connection flags that the user typed, repeated in suggested commands. */
  readonly connection?: readonly string[] | undefined;
  /** The host to which the lists of nodes are filtered at first. */
  readonly host?: string | undefined;
  /** Turns off everything that changes the cluster. */
  readonly readOnly?: boolean | undefined;
  /** The namespace that is browsed first. */
  readonly namespace?: string | undefined;
  /** Closes the dashboard when aborted. */
  readonly signal?: AbortSignal | undefined;
  /** Folder for snapshots. Default: the working directory. */
  readonly folder?: string | undefined;
}

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** The reason the dashboard closed. */
type End =
  | { readonly kind: 'closed' }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals }
  | { readonly kind: 'failed'; readonly error: Error };

/**
 * Runs the dashboard until the user quits, `signal` aborts or an OS signal arrives.
 *
 * Always restores the terminal, even when it rejects because of a bug. An OS signal with no other
 * listener is raised again, so it terminates the process as usual.
 */
export async function runDashboard(source: TickSource, options: DashboardOptions): Promise<void> {
  const theme = themeOf(options);
  const isSpoken = options.env['INK_SCREEN_READER'] === 'true';
  const terminal = new Terminal({ stdin: options.stdin, stdout: options.stdout, theme, isSpoken });
  const store = makeStore(terminal, options);
  terminal.onDrain(() => store.dispatch({ type: 'time' }));
  const ending = Promise.withResolvers<End>();
  const dashboard = new Dashboard({
    source,
    store,
    terminal,
    theme,
    traffic: options.traffic,
    folder: options.folder ?? process.cwd(),
    quit: () => ending.resolve({ kind: 'closed' }),
  });
  const stopListening = listen(terminal, { store, options, end: (how) => ending.resolve(how) });
  terminal.enter();
  let instance: Instance | undefined;
  let stopReading: (() => void) | undefined;
  let end: End;
  try {
    stopReading = readKeyboard(options.stdin, dashboard.keystrokes);
    instance = render(<App store={store} theme={theme} terminal={terminal} />, {
      stdin: options.stdin,
      stdout: terminal.output,
      stderr: options.stderr,
      interactive: true,
      incrementalRendering: true,
      isScreenReaderEnabled: isSpoken,
      onRender: terminal.rendered,
      exitOnCtrlC: false,
      patchConsole: false,
    });
    store.start();
    const drawing = instance.waitUntilExit();
    // These settle early only if there is a bug.
    const failing = Promise.all([dashboard.follow(), drawing]).then(() => ending.promise);
    end = await Promise.race([ending.promise, failing]);
  } finally {
    terminal.leave();
    stopReading?.();
    stopListening();
    store.close();
    dashboard.stop();
    instance?.unmount();
  }
  if (end.kind === 'failed') throw end.error;
  if (end.kind === 'signal' && process.listenerCount(end.signal) === 0) {
    // Windows reports a closed console as SIGHUP, but cannot send that signal.
    process.kill(process.pid, process.platform === 'win32' ? 'SIGTERM' : end.signal);
  }
}

function themeOf({ ascii, color, env }: DashboardOptions): ReturnType<typeof makeTheme> {
  return makeTheme({ ascii: ascii ?? wantsAscii(env), color: color ?? wantsColor(env) });
}

function makeStore(terminal: Terminal, options: DashboardOptions): Store {
  const read = (): Moment => ({ monoMs: performance.now(), wallMs: Date.now() });
  const state = initialState(read(), {
    ...options,
    size: terminal.size(),
    view: options.initialView ?? 'overview',
  });
  return new Store({ ...state, isTrafficOn: options.traffic?.isOn }, read, () => terminal.isBusy);
}

/**
 * Listens for resizes, OS signals, uncaught errors and the abort signal. Returns a function that removes the
 * listeners.
 */
function listen(
  terminal: Terminal,
  parts: {
    readonly store: Store;
    readonly options: DashboardOptions;
    readonly end: (how: End) => void;
  },
): () => void {
  const { store, options, end } = parts;
  const stopResize = terminal.onResize((size) => store.dispatch({ type: 'resize', size }, true));
  const handlers = SIGNALS.map((signal) => ({
    signal,
    handle: (): void => end({ kind: 'signal', signal }),
  }));
  for (const { signal, handle } of handlers) process.on(signal, handle);
  const continued = (): void => terminal.resume(true);
  process.on('SIGCONT', continued);
  // An error in a timer must not end the process, which may run the local cluster.
  const fail = (error: Error): void => end({ kind: 'failed', error });
  process.on('uncaughtException', fail);
  const close = (): void => end({ kind: 'closed' });
  options.signal?.addEventListener('abort', close, { once: true });
  if (options.signal?.aborted === true) close();
  return () => {
    stopResize();
    for (const { signal, handle } of handlers) process.off(signal, handle);
    process.off('SIGCONT', continued);
    process.off('uncaughtException', fail);
    options.signal?.removeEventListener('abort', close);
  };
}
