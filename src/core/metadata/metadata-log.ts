import { assert } from '../../stdx/assert.js';
import type { Steps } from '../../stdx/steps.js';
import type { ClusterMetadata, MetadataEntry } from './cluster-metadata.js';
import { applyEntry } from './transformations.js';

/**
 * A node's applied log: a base snapshot, the entries after it, and the resulting state. Immutable;
 * each step produces a new value.
 */
export interface MetadataLog {
  /** Undefined until the log is trimmed or replaced by a snapshot. */
  readonly base: ClusterMetadata | undefined;
  readonly entries: readonly MetadataEntry[];
  /** Undefined before epoch 1. */
  readonly state: ClusterMetadata | undefined;
}

/** The reply to a pull of the log after an epoch. */
export interface LogPart {
  /** The state to start from, if the requested entries have been trimmed. */
  readonly snapshot: ClusterMetadata | undefined;
  readonly entries: readonly MetadataEntry[];
}

/** The log of a node that belongs to no cluster yet. */
export const EMPTY_LOG: MetadataLog = { base: undefined, entries: [], state: undefined };

/** Starts a log from a snapshot. */
export function logFromSnapshot(base: ClusterMetadata): MetadataLog {
  return { base, entries: [], state: base };
}

/** The last applied epoch; 0 before the first. */
export function epochOf(log: MetadataLog): number {
  return log.state?.epoch ?? 0;
}

/**
 * The log with the next decided entry applied.
 * @throws KvError as `applyEntry` does
 */
export function appendEntry(log: MetadataLog, entry: MetadataEntry): MetadataLog {
  assert(!log.entries.some((kept) => kept.id === entry.id), 'an entry was decided for two epochs');
  const state = applyEntry(log.state, entry);
  return { base: log.base, entries: [...log.entries, entry], state };
}

/** Returns an epoch's decided entry, or undefined if it is not yet applied or already trimmed. */
export function entryAt(log: MetadataLog, epoch: number): MetadataEntry | undefined {
  return log.entries[epoch - epochOf(log) + log.entries.length - 1];
}

/**
 * Trims a log that exceeds `maxKept` entries by folding the older half into the base. Folding half
 * at a time keeps snapshot writes rare.
 */
export function* trimLog(log: MetadataLog, maxKept: number): Steps<MetadataLog> {
  if (log.entries.length <= maxKept) return log;
  const folded = log.entries.length - Math.floor(maxKept / 2);
  let { base } = log;
  for (const entry of log.entries.slice(0, folded)) {
    base = applyEntry(base, entry);
    yield;
  }
  return { base, entries: log.entries.slice(folded), state: log.state };
}

/**
 * Returns up to `maxEntries` entries after an epoch, preceded by the snapshot if some have been
 * trimmed.
 */
export function logAfter(log: MetadataLog, after: number, maxEntries: number): LogPart {
  const base = epochOf(log) - log.entries.length;
  if (after < base) return { snapshot: log.base, entries: log.entries.slice(0, maxEntries) };
  return { snapshot: undefined, entries: log.entries.slice(after - base).slice(0, maxEntries) };
}
