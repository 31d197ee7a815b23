import { hasDuration, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { isDc } from '../faults/machine-list.js';
import type { NodeRun } from '../node-run.js';
import type { SimCluster } from '../sim-cluster.js';

/** Time that nodes and clients get to notice that a fault has begun or ended. */
const NOTICE_MS = 10_000;

/** A time in which a fault affects some machines, or all of them. */
interface Span {
  readonly fromMs: number;
  untilMs: number;
  /** Undefined for a fault of the whole network. */
  readonly machines: readonly string[] | undefined;
  /** `cut` separates whole data centres. `links` is any other fault of some links. */
  readonly sort: 'cut' | 'links' | 'other';
}

/** Knows from the schedule and from the running processes which machines have been healthy. */
export class MachineHealth {
  readonly #cluster: SimCluster;
  readonly #spans: Span[] = [];
  /** Each node's process, or undefined while it is not up, and since when that is known. */
  readonly #seen = new Map<string, { readonly run: NodeRun | undefined; readonly ms: number }>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Learns the faults, which are timed from now. */
  start(faults: readonly ScheduledFault[]): void {
    const nowMs = this.#cluster.scheduler.nowMs();
    this.sample();
    const offsets = new Map<string, { readonly byMs: number; readonly span: Span }>();
    for (const { atMs, fault } of faults) {
      const fromMs = nowMs + atMs;
      if (hasDuration(fault) && fault.kind !== 'crash')
        this.#spans.push({ fromMs, untilMs: fromMs + fault.forMs, ...targetOf(fault) });
      if (fault.kind === 'reset') this.#spans.push({ fromMs, untilMs: fromMs, ...targetOf(fault) });
      if (fault.kind !== 'clock-jump') continue;
      // A clock is wrong until its steps add up to nothing. Versions never go back, so those of a
      // client stay ahead until time has caught up.
      const last = offsets.get(fault.machine);
      const isClient = !this.#seen.has(fault.machine);
      if (last?.span.untilMs === Infinity)
        last.span.untilMs = fromMs + (isClient ? Math.max(0, last.byMs) : 0);
      const byMs = (last?.byMs ?? 0) + fault.byMs;
      const span = { fromMs, untilMs: byMs === 0 ? fromMs : Infinity, ...targetOf(fault) };
      this.#spans.push(span);
      offsets.set(fault.machine, { byMs, span });
    }
  }

  /** Notes which nodes have started or stopped since the last call. */
  sample(): void {
    for (const { name } of this.#cluster.machines()) {
      const found = this.#cluster.find(name);
      const run = found?.isUp() === true ? found : undefined;
      const seen = this.#seen.get(name);
      if (seen === undefined || seen.run !== run)
        this.#seen.set(name, { run, ms: this.#cluster.scheduler.nowMs() });
    }
  }

  /** What an operation that started at `startMs` and ends now had to cope with. */
  during(startMs: number): Conditions {
    const nowMs = this.#cluster.scheduler.nowMs();
    const sinceMs = startMs - NOTICE_MS;
    const spans = this.#spans.filter(
      ({ fromMs, untilMs }) => fromMs <= nowMs && untilMs >= sinceMs,
    );
    return {
      isCut: spans.some(({ sort, untilMs }) => sort === 'cut' && untilMs >= startMs),
      hasLinkFault: spans.some(({ sort }) => sort !== 'other'),
      stateOf: (name) => {
        const seen = this.#seen.get(name);
        const isHit = spans.some(({ machines }) => machines?.includes(name) ?? true);
        if (isHit || (seen !== undefined && seen.ms > sinceMs)) return 'unsteady';
        return seen !== undefined && seen.run === undefined ? 'down' : 'healthy';
      },
    };
  }
}

/** The faults during an operation, including those too recent for everyone to have noticed their end. */
export interface Conditions {
  /** A link between data centres was cut during the operation itself. */
  readonly isCut: boolean;
  readonly hasLinkFault: boolean;
  /** `healthy` and `down` hold for the whole time. Cuts between data centres count for neither. */
  readonly stateOf: (machine: string) => 'healthy' | 'down' | 'unsteady';
}

function targetOf(fault: Fault): Pick<Span, 'machines' | 'sort'> {
  const machines = machinesOf(fault);
  if (fault.kind === 'network') return { machines: undefined, sort: 'other' };
  if (fault.kind === 'partition') return { machines, sort: machines.every(isDc) ? 'cut' : 'links' };
  return { machines, sort: fault.kind === 'clog' || fault.kind === 'reset' ? 'links' : 'other' };
}
