import { isAbove } from '../core/serial/paxos-rules.js';
import type { VoteEvent } from './log-events.js';

type NodeVotes = Partial<Record<VoteEvent['kind'], VoteEvent['vote']>>;

interface Moment {
  readonly atMs: number;
  readonly watermarkMs: number;
  /** The number of the partition's voters, with or without a log. */
  readonly voters: number;
}

/**
 * Checks that the logs hold everything that a partition decided up to an earlier moment. They may
 * end at a gap in the history, where no barrier has finished the transactions. See node/backup/CUT.md.
 */
export class LastVotes {
  readonly #moment: Moment;
  readonly #nodes = new Map<number, NodeVotes>();

  constructor(moment: Moment) {
    this.#moment = moment;
  }

  /** Each node's events must arrive in log order. */
  add({ source, kind, vote }: VoteEvent): void {
    this.#nodes.set(source, { ...this.#nodes.get(source), [kind]: vote });
  }

  /** Returns the time of the oldest proposal or intent whose end may be missing from the logs. */
  unfinishedMs(): number | undefined {
    const { atMs, watermarkMs, voters } = this.#moment;
    const nodes = [...this.#nodes.values()];
    const unfinishedOf = ({ head, open }: NodeVotes) =>
      [head, open]
        .flatMap((vote) => vote ?? [])
        .filter(({ ballot, unfinishedMs = Infinity }) => {
          return unfinishedMs <= atMs && ballot.ms > watermarkMs;
        });
    const finished = nodes.filter((node) => unfinishedOf(node).length === 0);
    const times = nodes.flatMap(unfinishedOf).flatMap(({ ballot, unfinishedMs = Infinity }) => {
      const past = finished.filter(({ head }) => !isAbove(ballot, head?.ballot));
      return 2 * past.length > voters ? [] : unfinishedMs;
    });
    return times.length === 0 ? undefined : Math.min(...times);
  }
}
