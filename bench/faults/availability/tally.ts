import { LAST_RELEASE } from '../../../test/support/processes/earlier-build.js';
import type { Call, Key } from './history.js';
import type { Outage } from './server.js';

/** Five nines. */
const CALLS_PER_FAILURE = 100_000;
/** Failures that are printed for each path, mode and code in one step of an event. */
const PRINTED_MAX = 3;
/** Slow calls are far more common than failed ones, so their count can compare two builds. */
const SLOW_MS = 1_000;

export interface Failure {
  readonly code: string;
  readonly message: string;
}

interface Ended {
  readonly key: Key;
  readonly call: Call;
  readonly tookMs: number;
  readonly failure: Failure | undefined;
  /** Set for a call that does not count towards the target. */
  readonly group: string | undefined;
}

/** Names the group in which a call is reported separately, given its listener or coordinator. */
export function groupOf(
  { path, startMs }: Call,
  { isOld, outage }: { readonly isOld: boolean; readonly outage?: Outage | undefined },
): string | undefined {
  if (path === 'redis' && outage !== undefined && startMs < outage.endMs)
    return `Redis listener ${outage.cause}`;
  return isOld ? `served by ${LAST_RELEASE}` : undefined;
}

class Row {
  isFault = false;
  count = 0;
  calls = 0;
  failed = 0;
  slow = 0;
  slowestMs = 0;
  readonly codes = new Map<string, number>();

  figures(): object {
    const codes = [...this.codes].map(([code, count]) => `${count} ${code}`).join(', ');
    const { calls, failed, slow } = this;
    return { calls, failed, overOneSecond: slow, slowestMs: Math.round(this.slowestMs), codes };
  }
}

/** Counts each call under the event in which it ends, and prints steps and failures as they happen. */
export class Tally {
  readonly #events = new Map<string, Row>();
  readonly #groups = new Map<string, Row>();
  readonly #printed = new Map<string, number>();
  readonly #print: (line: string) => void;
  #event = 'none';
  #step = '';

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  begin({ name, isFault }: { readonly name: string; readonly isFault: boolean }): void {
    const row = rowIn(this.#events, name);
    row.isFault = isFault;
    row.count += 1;
    this.#event = name;
    this.#step = '';
    this.#endStep();
  }

  step(text: string): void {
    this.#endStep();
    this.#step = `: ${text}`;
    this.#print(`${this.#event}${this.#step}`);
  }

  count({ key, call, tookMs, failure, group }: Ended): void {
    const row = group === undefined ? rowIn(this.#events, this.#event) : rowIn(this.#groups, group);
    row.calls += 1;
    if (tookMs > SLOW_MS) row.slow += 1;
    row.slowestMs = Math.max(row.slowestMs, tookMs);
    if (failure === undefined) return;
    row.failed += 1;
    increment(row.codes, failure.code);
    const sort = `${group === undefined ? 'FAILED' : `(${group})`} ${call.path} ${key.mode} ${failure.code}`;
    if (increment(this.#printed, sort) > PRINTED_MAX) return;
    const what = `${call.kind} ${key.name}, ${call.outcome} after ${Math.round(tookMs)} ms`;
    this.#print(`  ${sort}: ${what} [${this.#event}${this.#step}] ${failure.message}`);
  }

  eventRows(): readonly object[] {
    return [...this.#events].map(([event, row]) => ({
      event,
      planned: !row.isFault,
      count: row.count,
      ...row.figures(),
    }));
  }

  groupRows(): readonly object[] {
    return [...this.#groups].map(([group, row]) => ({ group, ...row.figures() }));
  }

  /** The calls that count towards the target. */
  totals(): Record<'calls' | 'failed' | 'allowed' | 'failedInPlanned', number> & {
    readonly target: 'met' | 'missed';
  } {
    let [calls, failed, failedInPlanned] = [0, 0, 0];
    for (const row of this.#events.values()) {
      calls += row.calls;
      failed += row.failed;
      if (!row.isFault) failedInPlanned += row.failed;
    }
    const allowed = Math.floor(calls / CALLS_PER_FAILURE);
    return {
      calls,
      failed,
      allowed,
      failedInPlanned,
      target: failedInPlanned === 0 && failed <= allowed ? 'met' : 'missed',
    };
  }

  #endStep(): void {
    for (const [sort, count] of this.#printed)
      if (count > PRINTED_MAX) this.#print(`  ${sort}: ${count - PRINTED_MAX} more`);
    this.#printed.clear();
  }
}

function rowIn(rows: Map<string, Row>, name: string): Row {
  const row = rows.get(name) ?? new Row();
  rows.set(name, row);
  return row;
}

function increment(counts: Map<string, number>, name: string): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}
