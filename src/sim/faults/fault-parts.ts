import { unreachable } from '../../stdx/unreachable.js';
import type { Fault, ScheduledFault } from './fault.js';

/** A fault of one kind. */
export type FaultOf<K extends Fault['kind']> = Extract<Fault, { readonly kind: K }>;

/** A fault with a duration. */
export type TimedFault = Extract<Fault, { readonly forMs: number }>;

/**
 * True if the fault has a duration. Other faults are instantaneous or last until another fault
 * undoes them.
 */
export function hasDuration(fault: Fault): fault is TimedFault {
  return 'forMs' in fault;
}

/** When the fault's duration ends, or its start time if it has none. */
export function endOf({ atMs, fault }: ScheduledFault): number {
  return hasDuration(fault) ? atMs + fault.forMs : atMs;
}

/** The latest start or end of any fault, or 0 for an empty schedule. */
export function lastEndOf(faults: readonly ScheduledFault[]): number {
  return faults.reduce((last, one) => Math.max(last, endOf(one)), 0);
}

/** Whether a fault destroys records that their node has acknowledged. */
export function destroysRecords({ fault: { kind } }: ScheduledFault): boolean {
  return kind === 'rot' || kind === 'rot-tail' || kind === 'lose-store';
}

/** Names of the machines that a fault affects, possibly with duplicates. */
export function machinesOf(fault: Fault): readonly string[] {
  switch (fault.kind) {
    case 'crash':
    case 'restart':
    case 'disk-slow':
    case 'disk-fail':
    case 'disk-full':
    case 'lose-store':
    case 'rot-tail':
    case 'disk-hang':
    case 'rot':
    case 'rollback':
    case 'restore':
    case 'copy':
    case 'clone':
      return [fault.node];
    case 'pause':
    case 'clock-jump':
    case 'clock-drift':
      return [fault.machine];
    case 'partition':
      return fault.sides.flat();
    case 'clog':
      return fault.links.flat();
    case 'reset':
      return [fault.from, fault.to];
    case 'network':
    case 'join':
    case 'calls':
    case 'status':
      return [];
    default:
      return unreachable(fault);
  }
}
