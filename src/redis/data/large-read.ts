import { KvError } from '../../core/errors.js';
import { isSame } from '../../core/serial/paxos-rules.js';
import { snapshotBytes, type KeyState, type PartitionSnapshot } from '../../core/snapshot.js';
import { byteText } from '../../stdx/byte-text.js';
import type { Reply } from '../reply.js';
import { needsValues, type Job, type KeyCommand } from './job.js';
import { entryOf, KeyDraft } from './key-draft.js';
import { replyBytes, replySizeRefusal, runCommand } from './run-job.js';

type Read = (
  keys: readonly Uint8Array[],
  keysOnly: boolean,
) => Promise<PartitionSnapshot | KvError>;

/** A snapshot holds so many values of the largest default size. */
const FIRST_PART_KEYS = 8;
/** After a part with fewer bytes, the next has twice as many keys. */
const SMALL_PART_BYTES = 2 * 1024 * 1024;
/** The replies of these commands are views of the value, so they keep it in memory anyway. */
const KEEPS_VALUE = new Set(['get', 'mget', 'hgetall', 'hkeys', 'hvals', 'hscan']);

/**
 * Reads the keys of a job whose values do not fit one snapshot. It reads them in parts, and then their
 * versions again. If none has changed, all keys had them between the two passes. Otherwise it returns
 * KV_CONDITION_FAILED.
 *
 * A command that only reads one key, such as STRLEN, runs as soon as its part arrives, and its reply goes
 * into `replies`. The value is then dropped, unless another command needs it.
 */
export async function readInParts(
  { keys, commands }: Job,
  read: Read,
  replies: Map<KeyCommand, Reply>,
): Promise<PartitionSnapshot | KvError> {
  const usersOf = commandsByKey(commands);
  // A script may go on to use any key.
  const hasScript = commands.some(({ script }) => script !== undefined);
  const entries: KeyState[] = [];
  let bytes = 0;
  const first = await eachKey(
    keys,
    (some) => read(some, false),
    (at, state, part) => {
      const name = byteText(keys[at]!);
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
      entries.push(early === undefined ? copy : { ...state, value: undefined });
      return replySizeRefusal(bytes);
    },
  );
  if (first instanceof KvError) return first;
  const second = await eachKey(
    keys,
    (some) => read(some, true),
    (at, { found, version }) =>
      found === entries[at]!.found && isSame(version, entries[at]!.version)
        ? undefined
        : new KvError('KV_CONDITION_FAILED', 'a key changed while the others were read'),
  );
  return second instanceof KvError ? second : { ...first, entries };
}

/** Reads keys in parts that the engine accepts, until `visit` returns an error. Returns the last part. */
async function eachKey(
  keys: readonly Uint8Array[],
  read: (keys: readonly Uint8Array[]) => Promise<PartitionSnapshot | KvError>,
  visit: (at: number, state: KeyState, part: PartitionSnapshot) => KvError | undefined,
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
      const error = visit(at++, state, part);
      if (error !== undefined) return error;
    }
    if (at === keys.length) return part;
    if (snapshotBytes(part) < SMALL_PART_BYTES) count *= 2;
  }
}

function commandsByKey(
  commands: readonly KeyCommand[],
): ReadonlyMap<string, readonly KeyCommand[]> {
  const byKey = new Map<string, KeyCommand[]>();
  for (const command of commands)
    for (const key of command.keys) byKey.getOrInsert(byteText(key), []).push(command);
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
