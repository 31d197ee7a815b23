import { compareVersions, formatVersion } from '../../../core/version/version.js';
import type { HistoryOperation, HistoryVersion } from '../../workload/history.js';
import {
  ttlStartMs,
  type CompletedRead,
  type AttemptedWrite,
  type KeyHistory,
} from '../key-history.js';
import { writersByVersion, type WritersByVersion } from '../writers-by-version.js';
import type { TimedOperation, ConcurrentHistory, PossibleEffect } from './model.js';
import { shows, type Content, type RegisterOperation } from './register-model.js';

/** The history of one key as register operations. */
export interface RegisterHistory extends ConcurrentHistory<RegisterOperation> {
  /** Index 0 is the empty register. */
  readonly contents: readonly Content[];
  readonly calls: readonly RegisterCall[];
}

/** A call and the history operation it represents. */
interface RegisterCall extends TimedOperation<RegisterOperation> {
  readonly source: HistoryOperation;
}

/**
 * A write with an unknown outcome may have been restamped. Both versions can become visible, with
 * another write in between.
 */
const EFFECTS_OF_UNKNOWN = 2;

const NOTHING: Content = { value: undefined, expiresFromMs: -Infinity };

/**
 * True if the key had one writer at a time, always at strong levels. Its writes and strong reads
 * must then behave like a register, as relaxed by `registerHistory`. An abandoned write counts as
 * ended here, although it may take effect later. A pending write does not.
 */
export function isEligible({ writes }: KeyHistory): boolean {
  let endAt = -Infinity;
  for (const write of writes) {
    if (write.outcome === 'not_applied') continue;
    if (!write.strong || write.operation.startAt < endAt) return false;
    endAt = write.endAt;
  }
  return true;
}

/**
 * Converts the writes and strong reads of an eligible key into calls and possible effects.
 * - A write with an unknown outcome takes effect up to twice, at any time after its start, or
 *   never.
 * - An acknowledged write that was restamped may also take effect under its first version while it
 *   runs.
 * - A write that was not applied never takes effect.
 * - Reads at weaker levels prove nothing and are omitted.
 */
export function registerHistory(key: KeyHistory): RegisterHistory {
  const { reads, writes } = key;
  const contents: Content[] = [NOTHING];
  const write = (content: Content): RegisterOperation => {
    if (content === NOTHING) return { kind: 'write', content: 0 };
    return { kind: 'write', content: contents.push(content) - 1 };
  };
  const versions = writersByVersion(key);
  const calls = reads.flatMap((read) => (read.strong ? [callOfRead(read, versions)] : []));
  const effects: PossibleEffect<RegisterOperation>[] = [];
  const deletions: number[] = [];
  for (const attempt of writes) {
    const { operation, outcome, endAt } = attempt;
    const { startAt } = operation;
    const starts = new Array<number>(EFFECTS_OF_UNKNOWN).fill(startAt);
    if (outcome === 'acknowledged') {
      const effect = write(contentOf(attempt, attempt.version));
      calls.push({ operation: effect, startAt, endAt, source: operation });
      if (isRestamped(attempt)) {
        const first = write(contentOf(attempt, operation.stamped));
        effects.push({ operation: first, startsAt: [startAt], endAt });
      }
    } else if (outcome === 'unknown' && operation.kind === 'delete') deletions.push(...starts);
    else if (outcome === 'unknown')
      effects.push({
        operation: write(contentOf(attempt, operation.stamped)),
        startsAt: starts,
        endAt: Infinity,
      });
  }
  // Deletes are interchangeable: it does not matter which of the started ones took effect.
  if (deletions.length > 0)
    effects.push({ operation: write(NOTHING), startsAt: deletions, endAt: Infinity });
  calls.sort((a, b) => a.startAt - b.startAt);
  const history = { contents, calls, effects };
  return { ...history, effectsBefore: effectsBefore(history) };
}

/** The effects that each call could be the first to observe. A write observes none. */
function effectsBefore({
  contents,
  calls,
  effects,
}: Omit<RegisterHistory, 'effectsBefore'>): (call: number) => readonly number[] {
  const contentOfEffect = effects.map(({ operation }) =>
    operation.kind === 'write' ? contents[operation.content]! : NOTHING,
  );
  const byValue = new Map<string | undefined, number[]>();
  for (const [effect, { value }] of contentOfEffect.entries())
    byValue.getOrInsert(value, []).push(effect);
  const all = effects.map((_, effect) => effect);
  return (call) => {
    const { operation } = calls[call]!;
    if (operation.kind === 'write') return [];
    const candidates = isValueKnown(operation) ? byValue.get(operation.value) : all;
    return (candidates ?? []).filter((effect) => shows(contentOfEffect[effect]!, operation));
  };
}

function isValueKnown(
  operation: RegisterOperation,
): operation is Extract<RegisterOperation, { readonly kind: 'value' | 'expired' }> {
  return operation.kind === 'value' || operation.kind === 'expired';
}

/**
 * Also true if the coordinator chose the version, because the client cannot know how often it
 * restamped.
 */
function isRestamped({ operation: { stamped }, version }: AttemptedWrite): boolean {
  return stamped === undefined || version === undefined || compareVersions(stamped, version) !== 0;
}

function contentOf({ operation }: AttemptedWrite, version: HistoryVersion | undefined): Content {
  const { kind, value, ttlMs } = operation;
  if (kind === 'delete') return NOTHING;
  const expiresFromMs =
    ttlMs === undefined ? Infinity : ttlStartMs(operation, version?.ms ?? -Infinity) + ttlMs;
  return { value, expiresFromMs };
}

function callOfRead(read: CompletedRead, versions: WritersByVersion): RegisterCall {
  const { operation, end } = read;
  return {
    operation: readOf(read, versions),
    startAt: operation.startAt,
    endAt: end.at,
    source: operation,
  };
}

/** When a read returns no value, its version may still identify the write. */
function readOf(
  { operation, end: { highestWallMs }, result }: CompletedRead,
  versions: WritersByVersion,
): RegisterOperation {
  const { found, value, version } = result;
  if (found && operation.kind === 'get') return { kind: 'value', value };
  const writers = version === undefined ? [] : (versions.get(formatVersion(version)) ?? []);
  const writer = writers.length === 1 ? writers[0]?.operation : undefined;
  if (writer === undefined) return found ? { kind: 'present' } : { kind: 'absent', highestWallMs };
  if (found) return { kind: 'value', value: writer.value };
  if (writer.kind === 'delete') return { kind: 'deleted' };
  return { kind: 'expired', value: writer.value, highestWallMs };
}
