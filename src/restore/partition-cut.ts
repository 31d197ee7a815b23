import { higherOf, isAbove, isSame } from '../core/serial/paxos-rules.js';
import type { Vote } from '../core/serial/serial-messages.js';
import type { Version } from '../core/version/version.js';

/** A vote, and the index of the log that holds it. */
export interface LoggedVote extends Vote {
  readonly source: number;
}

interface CutParts {
  /** The log of each voter; undefined if the backup lacks it. */
  readonly voters: readonly (number | undefined)[];
  /** A ballot up to this time was issued before any log was sealed. */
  readonly settledMs: number;
  readonly watermarkMs: number;
}

/**
 * Chooses the last decision to restore in a serial partition.
 *
 * Logs are sealed at different moments, and a replica may have gaps. The newest decisions can
 * therefore be in the backup without their predecessors, which would split a transaction. The cut
 * is the newest proposal that a majority has reached. Each earlier decision has a vote in that
 * majority, so it is in the backup. An acknowledged decision has a majority, so it is not cut off,
 * even if no replica has committed it yet.
 */
export class PartitionCut {
  readonly #parts: CutParts;
  /** The highest proposal seen in each log. */
  readonly #reached = new Map<number, Version>();
  /** The proposals seen so far, which are at most those of the last seconds. */
  readonly #seen: Version[] = [];
  #last: Version | undefined;
  /** The time of the first proposal that is cut off. All its records share that millisecond. */
  #cutMs = Infinity;

  constructor(parts: CutParts) {
    this.#parts = parts;
  }

  /** Adds a vote. Votes must arrive in descending order of ballot. */
  add({ source, ballot, version }: LoggedVote): void {
    const { voters, settledMs, watermarkMs } = this.#parts;
    if (this.#last !== undefined || ballot.ms <= watermarkMs) return;
    this.#seen.push(version);
    this.#reached.set(source, higherOf(version, this.#reached.get(source)));
    this.#cutMs = Math.min(this.#cutMs, version.ms);
    // A voter that the backup lacks may have voted for anything.
    const votes = voters.filter((voter) => voter === undefined || this.#reached.has(voter)).length;
    if (ballot.ms > settledMs && 2 * votes <= voters.length) return;
    // A higher ballot that finishes an older proposal has displaced the newer ones.
    const last = this.#seen.reduce((a, b) => (isAbove(a, b) ? b : a));
    this.#last = last;
    this.#cutMs = this.#seen.reduce(
      (ms, one) => (isAbove(one, last) ? Math.min(ms, one.ms) : ms),
      Infinity,
    );
  }

  /** Whether a committed record in the log `source` belongs to a decision after the cut. */
  excludes(record: Version, source: number): boolean {
    if (!isAbove(record, this.#last)) return false;
    if (record.ms >= this.#cutMs) return true;
    // The collector may have dropped the first votes after the cut, and moved their records. Only a
    // minority is ahead, so a record that was acknowledged without a vote is in another log too.
    const reached = this.#reached.get(source);
    const isAhead = reached !== undefined && isAbove(reached, this.#last);
    return isAhead && record.ms > Math.max(this.#last?.ms ?? 0, this.#parts.settledMs);
  }

  /** Whether the records of an uncommitted proposal are restored. */
  completes(proposal: Version | undefined): boolean {
    return isSame(proposal, this.#last);
  }
}
