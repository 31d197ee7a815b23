/** Signals this close together count as one, because both the terminal and npm deliver Ctrl-C. */
const SAME_SIGNAL_MS = 500;
const PARENT_MS = 250;

export interface StopHandlers {
  /** Shuts down gracefully. Called on the first signal. */
  readonly stop: () => void;
  /** Stops immediately. Called on a signal that arrives during shutdown. */
  readonly force: () => void;
  /** Whether shutdown has started without a signal. */
  readonly isStopping?: (() => boolean) | undefined;
  /** Also stop when the parent, npm or a supervisor, is gone, because a killed one cannot forward signals. */
  readonly withParent: boolean;
}

/** Calls `stop` on the first signal and `force` on the next. */
export function onStopSignals({ stop, force, isStopping, withParent }: StopHandlers): void {
  let stoppedAtMs: number | undefined;
  const hasBegun = (): boolean => stoppedAtMs !== undefined || isStopping?.() === true;
  const onSignal = (): void => {
    if (!hasBegun()) {
      stoppedAtMs = performance.now();
      stop();
    } else if (performance.now() - (stoppedAtMs ?? -Infinity) > SAME_SIGNAL_MS) force();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  if (!withParent) return;
  process.once('disconnect', () => {
    if (!hasBegun()) onSignal();
  });
  if (process.env['npm_lifecycle_event'] === undefined) return;
  const parent = process.ppid;
  setInterval(() => {
    if (process.ppid !== parent && !hasBegun()) onSignal();
  }, PARENT_MS).unref();
}
