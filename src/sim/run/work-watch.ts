import { BUDGET } from '../../core/pace-limits.js';
import type { NodeRun } from '../node-run.js';
import type { Findings } from './findings.js';

/** The lowest share earns the highest debt in 10 s. A share can change between two checks. */
const SECONDS = { starved: 15, over: 3 };

/** Checks that background work neither starves nor exceeds its share. Call it once a second. */
export class WorkWatch {
  readonly #seen = new Map<
    string,
    Record<'turns' | 'spent' | 'starved' | 'over' | 'allowed', number>
  >();

  check({ machine, metrics, process }: NodeRun, findings: Pick<Findings, 'add'>): void {
    const shares = metrics.series('kv_background_share');
    const waiting = metrics.series('kv_background_waiting');
    const seconds = metrics.series('kv_background_thread_seconds_total');
    for (const [work, turns] of Object.entries(metrics.series('kv_background_turns_total'))) {
      const name = `${work} on ${machine.name}`;
      // Other classes have steps that pay without waiting, such as the first page of a scan.
      const spent = process.cpu !== undefined && work === 'streaming' ? (seconds[work] ?? 0) : 0;
      const seen = this.#seen.getOrInsertComputed(name, () => ({
        turns,
        spent,
        starved: 0,
        over: 0,
        allowed: 1,
      }));
      const isStarved = turns === seen.turns && waiting[work] !== 0 && !process.paused();
      const share = ((turns - seen.turns) * BUDGET.overheadMs) / 1000 + spent - seen.spent;
      seen.starved = isStarved ? seen.starved + 1 : 0;
      const allowed = shares[work] ?? 1;
      seen.over = share > 2 * Math.max(allowed, seen.allowed) ? seen.over + 1 : 0;
      [seen.turns, seen.spent, seen.allowed] = [turns, spent, allowed];
      if (seen.starved === SECONDS.starved)
        findings.add('work-starved', `${name} has had no turn for ${SECONDS.starved} s`);
      if (seen.over === SECONDS.over)
        findings.add('work-over-budget', `${name} has taken twice its share for ${SECONDS.over} s`);
    }
  }
}
