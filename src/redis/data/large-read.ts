import { KvError } from '../../core/errors.js';
import { isSame } from '../../core/serial/paxos-rules.js';
import { snapshotBytes, type KeyState, type PartitionSnapshot } from '../../core/snapshot.js';
import type { Clock } from '../../env/clock.js';
import { byteText } from '../../stdx/byte-text.js';
import { eachIndex, type Steps } from '../../stdx/steps.js';
import type { Reply } from '../reply.js';
import { DATA_LIMITS } from './data-limits.js';
import { needsValues, type Job, type KeyCommand } from './job.js';
import { entryOf, KeyDraft } from './key-draft.js';
import { replyBytes, replySizeRefusal, runCommand } from './run-job.js';
import { TimeSlice } from './time-slice.js';

type Read = (
  keys: readonly Uint8Array[],
  keysOnly: boolean,
) => Promise<PartitionSnapshot | KvError>;

/** What a read in parts needs, and where it puts what it finds. */
interface PartedRead {
  readonly clock: Clock;
  readonly read: Read;
  /** All parts come from one open snapshot, so they need no second pass. */
  readonly isOneMoment: boolean;
  readonly keep: (name: string, state: KeyState) => void;
  readonly replies: Map<KeyCommand, Reply>;
}

/** A snapshot holds so many values of the largest default size. */
const FIRST_PART_KEYS = 8;
/** After a part with fewer bytes, the next has twice as many keys. */
const SMALL_PART_BYTES = 2 * 1024 * 1024;
/** The replies of these commands are views of the value, so they keep it in memory anyway. */
const KEEPS_VALUE = new Set(['get', 'mget', 'hgetall', 'hkeys', 'hvals', 'hscan']);

/**
 * Reads the keys of a job that do not fit one snapshot. It reads them in parts, and then their versions
 * again. If none has changed, all keys had them between the two passes, and it returns the last part.
 * Otherwise it returns KV_CONDITION_FAILED.
 *
 * A command that only reads one key, such as STRLEN, runs as soon as its part arrives, and its reply goes
 * into `replies`. The value is then dropped, unless another command needs it.
 */
export async function readInParts(
  { keys, commands }: Job,
  { clock, read, isOneMoment, keep, replies }: PartedRead,
): Promise<PartitionSnapshot | KvError> {
  const usersOf = await new TimeSlice(clock).run(commandsByKey(commands));
  // A script may go on to use any key.
  const hasScript = commands.some(({ script }) => script !== undefined);
  const keysOnly = !commands.some(needsValues);
  const states = new Map<string, KeyState>();
  let bytes = 0;
  const first = await eachKey(
    keys,
    (some) => read(some, keysOnly),
    (name, state, part) => {
      // The keys of a large read may repeat.
      if (states.has(name)) return undefined;
      const early = hasScript ? undefined : earlyReaders(usersOf.get(name) ?? []);
      // A view would keep the whole part alive.
      const copy = { ...state, value: state.value && new Uint8Array(state.value) };
      const basis = { ...part, entries: new Map([[name, entryOf(copy)]]) };
      for (const command of early ?? []) {
        const reply = runCommand(command, new KeyDraft(basis));
        replies.set(command, reply);
        bytes += replyBytes(reply);
      }
      if (early === undefined) bytes += copy.value?.length ?? 0;
      const kept = early === undefined ? copy : { ...state, value: undefined };
      states.set(name, kept);
      keep(name, kept);
      return replySizeRefusal(bytes);
    },
  );
  if (first instanceof KvError || isOneMoment) return first;
  const second = await eachKey(
    keys,
    (some) => read(some, true),
    (name, { found, version }) =>
      found === states.get(name)?.found && isSame(version, states.get(name)?.version)
        ? undefined
        : new KvError('KV_CONDITION_FAILED', 'a key changed while the others were read'),
  );
  return second instanceof KvError ? second : first;
}

/** Reads keys in parts that the engine accepts, until `visit` returns an error. Returns the last part. */
async function eachKey(
  keys: readonly Uint8Array[],
  read: (keys: readonly Uint8Array[]) => Promise<PartitionSnapshot | KvError>,
  visit: (name: string, state: KeyState, part: PartitionSnapshot) => KvError | undefined,
): Promise<PartitionSnapshot | KvError> {
  for (let at = 0, count = FIRST_PART_KEYS; ;) {
    const some = keys.slice(at, at + count);
    const part = await read(some);
    if (part instanceof KvError) {
      if (part.code !== 'KV_VALUE_TOO_LARGE' || some.length === 1) return part;
      count = Math.ceil(some.length / 2);
      continue;
    }
    for (const state of part.entries) {
      const error = visit(byteText(keys[at++]!), state, part);
      if (error !== undefined) return error;
    }
    if (at === keys.length) return part;
    if (snapshotBytes(part) < SMALL_PART_BYTES) count = Math.min(2 * count, DATA_LIMITS.atOnce);
  }
}

function* commandsByKey(
  commands: readonly KeyCommand[],
): Steps<ReadonlyMap<string, readonly KeyCommand[]>> {
  const byKey = new Map<string, KeyCommand[]>();
  for (const command of commands) {
    const { keys } = command;
    yield* eachIndex(keys.length, (at) => byKey.getOrInsert(byteText(keys[at]!), []).push(command));
    yield;
  }
  return byKey;
}

/** Of the commands on a key, returns those that need its value, or undefined if one cannot run early. */
function earlyReaders(users: readonly KeyCommand[]): readonly KeyCommand[] | undefined {
  const readers = users.filter(needsValues);
  const upToLast = users.slice(0, users.findLastIndex(needsValues) + 1);
  const isUnwritten = upToLast.every(({ effect }) => effect === 'read');
  return isUnwritten && !readers.some(({ spec }) => KEEPS_VALUE.has(spec.name))
    ? readers
    : undefined;
}
