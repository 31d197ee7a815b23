import { STORE_LIMITS } from '../store-limits.js';
import type { LogFigures } from './log-views.js';

/**
 * A node's records that failed their checksum or were unreadable in the last day. Reset by a
 * restart.
 */
export interface CorruptionReport {
  /** Distinct corrupt records, up to a limit. */
  readonly rotten: number;
  /** How many of them have not been replaced yet. */
  readonly unhealed: number;
}

/** The damage that a node has found in its store. */
export interface DamageReport extends CorruptionReport {
  /** Parts of the store that the scrub has found unreadable since startup. */
  readonly unreadable: number;
}

/** Describes corrupt records and what to do. The text follows a node name. */
export function corruptionText({ rotten, unhealed }: CorruptionReport): string {
  const atLeast = rotten >= STORE_LIMITS.corruptRemembered ? 'at least ' : '';
  const copies = rotten === 1 ? '1 corrupt record' : `${rotten} corrupt records`;
  const left = unhealed === 0 ? 'now healed' : `${unhealed} not healed yet`;
  return `found ${atLeast}${copies} in the last day, ${left}: check its disk, and replace it if this recurs`;
}

/**
 * Describes unreadable parts of a store and what to do. If all values are in the record log, a
 * restart rebuilds those parts.
 */
export function unreadableText(parts: number, log: LogFigures | undefined): string {
  const found = parts === 1 ? 'a part' : `${parts} parts`;
  const next =
    log !== undefined && log.migration === undefined
      ? 'restart it to rebuild its index from the record log'
      : 'replace the node, or restart it with --accept-loss';
  return `cannot read ${found} of its store: check its disk, then ${next}`;
}
