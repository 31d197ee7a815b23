import { KvError } from '../../core/errors.js';
import type { KeyState } from '../../core/snapshot.js';
import type { CallerAccess } from '../../env/caller-access.js';
import { byteText } from '../../stdx/byte-text.js';
import type { Staleness } from '../input-age.js';
import { isErrorReply, type ErrorReply, type Reply } from '../reply.js';
import { keysOf, type Args, type CommandSpec } from './command.js';
import { expiryOf } from './commands/expiry.js';
import { unconditionalEntryOf } from './commands/strings.js';
import { DATA_LIMITS } from './data-limits.js';
import type { PreparedScript } from './prepared-script.js';
import type { WindowShare } from './window-share.js';

/** Who runs a command, and in which namespace. */
export interface Target {
  /** It must stay open until the reply. */
  readonly access: CallerAccess;
  readonly namespace: string;
  readonly staleness?: Staleness | undefined;
  /** Aborts when the client has given up waiting. */
  readonly abandoned?: AbortSignal | undefined;
}

/**
 * What a command does to its keys. A `set` does not depend on what they hold, and a `delete` does only
 * for its reply. An `update` may write what depends on them, so it needs serial mode.
 */
type Effect = 'read' | 'set' | 'delete' | 'update';

/** One command of a job. */
export interface KeyCommand {
  readonly spec: CommandSpec;
  readonly args: Args;
  readonly effect: Effect;
  /** The keys that can exist. A script adds those that it uses without declaring them. */
  keys: readonly Uint8Array[];
  /** A script, or the reason why it cannot run. */
  readonly script: PreparedScript | ErrorReply | undefined;
}

/** A key as WATCH saw it. */
export interface WatchedKey extends Pick<KeyState, 'found' | 'version'> {
  readonly key: Uint8Array;
  readonly atMs: number;
}

/** The reply of each command, a failure, the refusal of one command that ends them all, or the news that a watched key has changed. */
export type JobResult = Reply[] | KvError | ErrorReply | 'changed';

/** Commands that apply together, or not at all. */
export interface Job extends Target {
  /** The jobs of one connection keep their order. */
  readonly connection: WindowShare;
  readonly commands: readonly KeyCommand[];
  /** The distinct keys of the commands, and the watched ones. A script may add more. Those of a large read may repeat. */
  keys: readonly Uint8Array[];
  /** Undefined unless the job comes from EXEC, which needs serial mode. */
  readonly watched: readonly WatchedKey[] | undefined;
  /** Monotonic time, set when the job joins a queue. It moves on while the job waits behind others that succeed. */
  deadlineMs: number;
  /** `committing`: its writes may apply, whatever happens to the job. */
  state: 'waiting' | 'committing' | 'done';
  /** How often its scripts have asked for keys that were not read. */
  discoveries: number;
  readonly done: (result: JobResult) => void;
}

const NEEDS_NO_VALUE = new Set(['del', 'unlink', 'exists', 'touch', 'ttl', 'pttl']);

/** Classifies a command that is not a script. */
export function keyCommandOf(spec: CommandSpec, args: Args, wallMs: number): KeyCommand {
  const keys = keysOf(spec, args);
  const effect = effectOf({ spec, args, keys }, wallMs);
  // A command that must fail needs no key for that.
  if (effect === undefined) return { spec, args, effect: 'read', keys: [], script: undefined };
  return { spec, args, effect, keys, script: undefined };
}

/** Returns undefined for a set that must fail. So a `set` always succeeds on a draft. */
function effectOf(
  { spec: { name, isWrite }, args, keys }: Pick<KeyCommand, 'spec' | 'args' | 'keys'>,
  wallMs: number,
): Effect | undefined {
  if (!isWrite) return 'read';
  if (name === 'del' || name === 'unlink') return 'delete';
  if (name === 'mset') return args.length === 1 + 2 * keys.length ? 'set' : undefined;
  if (name !== 'set' && name !== 'setex' && name !== 'psetex') return 'update';
  const entry = unconditionalEntryOf(args);
  if (entry === undefined) return 'update';
  if (isErrorReply(entry) || keys.length === 0) return undefined;
  return entry.expiry.kind === 'at' && entry.expiry.atMs <= wallMs ? 'delete' : 'set';
}

/** Whether a command needs more than the versions and expiries of its keys. */
export function needsValues({ spec, effect }: KeyCommand): boolean {
  return effect !== 'set' && !NEEDS_NO_VALUE.has(spec.name);
}

/** Whether a job needs no read: it sets keys, and may then give them a time to live. */
export function onlySets({ commands, watched }: Job): boolean {
  if (watched !== undefined && watched.length > 0) return false;
  if (commands.every(({ effect }) => effect === 'set')) return true;
  const names = new Set<string>();
  return commands.every((command) => {
    if (command.effect !== 'set')
      return ttlOf(command) !== undefined && names.has(byteText(command.args[1]!));
    for (const key of command.keys) names.add(byteText(key));
    return true;
  });
}

/** Returns the time to live of an EXPIRE or PEXPIRE without options. */
export function ttlOf({ spec: { name }, args }: KeyCommand): number | undefined {
  if ((name !== 'expire' && name !== 'pexpire') || args.length > 3) return undefined;
  const expiry = expiryOf(args, { time: args[2]!, unit: name === 'expire' ? 'ex' : 'px' }, 'any');
  return !isErrorReply(expiry) && expiry.kind === 'after' ? expiry.ttlMs : undefined;
}

/** What a caller decides about a job. */
export type JobContent = Pick<Job, 'commands' | 'keys' | 'watched' | 'done'>;

/** Drops repeated keys. It stops at more keys than a job can have. */
export function distinct(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  if (keys.length < 2) return keys;
  const byName = new Map<string, Uint8Array>();
  for (const key of keys) if (byName.set(byteText(key), key).size > DATA_LIMITS.keys) break;
  return [...byName.values()];
}

/** Returns a function that takes one job after another, and says whether they have at most so many keys together. */
export function keyLimit(keysMax: number): (job: Job) => boolean {
  const names = new Set<string>();
  return ({ keys }) =>
    keys.length <= keysMax && keys.every((key) => names.add(byteText(key)).size <= keysMax);
}

export function jobOf(
  { access, namespace, staleness, abandoned }: Target,
  { commands, keys, watched, done }: JobContent,
  connection: WindowShare,
): Job {
  connection.openJobs += 1;
  return {
    access,
    namespace,
    staleness,
    abandoned,
    connection,
    commands,
    keys,
    watched,
    done,
    deadlineMs: 0,
    state: 'waiting',
    discoveries: 0,
  };
}

/** Whether any of the commands may write. */
export function writes(commands: readonly KeyCommand[]): boolean {
  return commands.some(({ effect }) => effect !== 'read');
}

/** Returns the refusal for a job that would write although its client may have given up on it. */
export function staleRefusal({ commands, staleness }: Job): KvError | undefined {
  return writes(commands) ? staleness?.() : undefined;
}

/** Ends a job, unless its deadline already has. */
export function finish(job: Job, result: JobResult): void {
  if (job.state === 'done') return;
  job.state = 'done';
  job.connection.openJobs -= 1;
  if (Array.isArray(result)) job.connection.noteProgress();
  job.done(result);
}

export function isOpen(job: Job): boolean {
  return job.state !== 'done';
}

export function tooManyKeys(): KvError {
  return new KvError(
    'KV_USAGE',
    `a command or transaction that writes, a script or WATCH can use at most ${DATA_LIMITS.keys} keys; send fewer at a time, or send a pipeline without MULTI`,
  );
}
