import { LIMITS } from '../../core/limits.js';
import type { Clock } from '../../env/clock.js';
import type { ProcessFacts } from '../../env/process-facts.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { ThreadProbe } from '../../env/thread-probe.js';

interface CompilerPaceParts {
  /** Stops or resumes the new jobs of the runtime's optimising compiler. */
  readonly allow: (isAllowed: boolean) => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly tasks: TaskGroup;
  readonly facts: Pick<ProcessFacts, 'loopBusyMs'>;
  readonly probe?: Pick<ThreadProbe, 'thread'> | undefined;
  /** Requests that this node has served since startup. */
  readonly served: () => number;
}

const PERIOD_MS = 1_000;
/** Cores count as scarce for `forMs` after the main thread has waited for one for this share of a period. */
const SCARCE = { share: 0.02, forMs: 10_000 };
/** The least part of a period in which the compiler takes jobs. */
const LEAST_SHARE = 0.01;
/** From this many requests a second, faster code soon saves more time than compiling it takes. */
const FREE_RATE = 1_000;

/**
 * Makes the optimising compiler yield to requests while cores are scarce. It then takes jobs only in a
 * part of each second, which the hottest functions are the most likely to meet. A node without spare
 * time needs the faster code, so that part grows with the load.
 *
 * A lower priority would be unsafe, because each garbage collection waits for the running jobs.
 */
export function paceCompiler(parts: CompilerPaceParts): void {
  const { clock, tasks, facts, probe, served, allow } = parts;
  const totals = () => ({
    atMs: clock.monotonicMs(),
    served: served(),
    busyMs: facts.loopBusyMs(),
    waitMs: probe?.thread().waitMs ?? 0,
  });
  let last = totals();
  let scarceUntilMs = -Infinity;
  let isHeld = false;
  const hold = (isWanted: boolean): void => {
    if (isHeld !== isWanted) allow(!(isHeld = isWanted));
  };
  tasks.onStop(() => hold(false));
  tasks.every(PERIOD_MS, () => {
    const before = last;
    const now = totals();
    const spanMs = now.atMs - before.atMs;
    const perMs = (name: keyof typeof now): number => (now[name] - before[name]) / spanMs;
    last = now;
    hold(false);
    if (perMs('waitMs') >= SCARCE.share) scarceUntilMs = now.atMs + SCARCE.forMs;
    if (1000 * perMs('served') >= FREE_RATE) return;
    if (now.atMs > scarceUntilMs || 1000 * perMs('served') < LIMITS.clientRequests) return;
    // Waits do not count as load, or the compiler would earn more time by causing them.
    const busy = Math.max(0, perMs('busyMs') - perMs('waitMs')) / (1 - perMs('waitMs'));
    const share = Math.max(LEAST_SHARE, busy * busy * busy * busy);
    if (share < 1 / 2) tasks.after(share * PERIOD_MS, () => hold(true));
  });
}
