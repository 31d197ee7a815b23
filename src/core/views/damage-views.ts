import { STORE_LIMITS } from '../store-limits.js';
import type { LogFigures } from './log-views.js';

/** Copies of a node that did not match their checksum, or could not be read, within the last day; forgotten by a restart. */
export interface CorruptionReport {
  /** Each copy once, up to a bound. */
  readonly rotten: number;
  /** Of these, those that nothing was put in the place of yet. */
  readonly unhealed: number;
}

/** What a node has found that it cannot read of its store. */
export interface DamageReport extends CorruptionReport {
  /** Parts of the store that the scrub could not read at all, since the start. */
  readonly unreadable: number;
}

/** What of a store is rotten, and what to do about it, to go behind the name of a node. */
export function corruptionText({ rotten, unhealed }: CorruptionReport): string {
  const atLeast = rotten >= STORE_LIMITS.corruptRemembered ? 'at least ' : '';
  const copies = rotten === 1 ? '1 rotten copy' : `${rotten} rotten copies`;
  const left = unhealed === 0 ? 'healed since' : `${unhealed} not healed yet`;
  return `met ${atLeast}${copies} in its store within a day, ${left}: check its disk, and replace it if more come`;
}

/** The same of parts that cannot be read at all; with all values in its log, a start makes them again. */
export function unreadableText(parts: number, log: LogFigures | undefined): string {
  const found = parts === 1 ? 'a part' : `${parts} parts`;
  const next =
    log !== undefined && log.migration === undefined
      ? 'start it again: it makes its index again from its log'
      : 'replace the node, or start it again with --accept-loss';
  return `has ${found} in its store that cannot be read at all: check its disk, then ${next}`;
}
