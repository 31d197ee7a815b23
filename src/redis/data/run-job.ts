import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import { formatSize } from '../../stdx/size.js';
import { errorReply, isErrorReply, OK, type ErrorReply, type Reply } from '../reply.js';
import type { Apply } from './command.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import { distinct, isOpen, type Job, type KeyCommand } from './job.js';
import type { Change, KeyDraft } from './key-draft.js';
import type { PreparedScript } from './prepared-script.js';
import { TimeSlice } from './time-slice.js';

/** The reply of each command, a limit that the job broke, or the news that a script needs more keys. */
export type RunResult = Reply[] | KvError | ErrorReply | 'missing-keys';

interface RunParts {
  readonly clock: Clock;
  /** The replies of the commands that have run while their keys were read. */
  readonly replies: ReadonlyMap<KeyCommand, Reply> | undefined;
}

/** Runs the commands of a job on its own draft. Most jobs need no promise. */
export function runJob(job: Job, draft: KeyDraft, parts: RunParts): RunResult | Promise<RunResult> {
  const command = job.commands[0];
  if (
    job.watched !== undefined ||
    command === undefined ||
    command.script !== undefined ||
    isLong(command)
  )
    return runSlowly(job, draft, parts);
  const reply = parts.replies?.get(command) ?? runCommand(command, draft);
  return replySizeRefusal(replyBytes(reply)) ?? [reply];
}

/** Runs a command that is not a script. */
export function runCommand(command: KeyCommand, draft: KeyDraft): Reply {
  return draft.run(applyOf(command), command.args);
}

function applyOf({ spec }: KeyCommand): Apply {
  assert(spec.apply !== undefined, 'the command is a pure function');
  return spec.apply;
}

function isLong({ args }: KeyCommand): boolean {
  return args.length > DATA_LIMITS.atOnce;
}

async function runSlowly(job: Job, draft: KeyDraft, parts: RunParts): Promise<RunResult> {
  const replies: Reply[] = [];
  let bytes = 0;
  const slice = new TimeSlice(parts.clock);
  for (const command of job.commands) {
    const { script } = command;
    const reply =
      typeof script === 'function'
        ? await runScript(script, { job, command }, draft)
        : (script ??
          parts.replies?.get(command) ??
          (isLong(command)
            ? await slice.run(draft.steps(applyOf(command), command.args))
            : runCommand(command, draft)));
    if (reply === 'missing-keys') return reply;
    replies.push(reply);
    if (job.watched !== undefined && isErrorReply(reply) && reply.isKvLimit === true)
      return errorReply(
        `${reply.text} (${command.spec.name.toUpperCase()} was refused, so the whole transaction wrote nothing)`,
      );
    bytes += replyBytes(reply);
    const refusal = replySizeRefusal(bytes) ?? writeSizeRefusal(draft);
    if (refusal !== undefined) return refusal;
    if (slice.isOver()) await slice.next();
    if (!isOpen(job)) break;
  }
  return replies;
}

async function runScript(
  script: PreparedScript,
  { job, command }: { readonly job: Job; readonly command: KeyCommand },
  draft: KeyDraft,
): Promise<Reply | 'missing-keys'> {
  const result = await script({
    ...draft.basis,
    entries: new Map(distinct(command.keys).map((key) => [byteText(key), draft.get(key)])),
  });
  if (result.kind === 'missing-keys') {
    command.keys = distinct([...command.keys, ...result.keys]);
    job.keys = distinct([...job.keys, ...result.keys]);
    job.discoveries += 1;
    return result.kind;
  }
  const refusal =
    result.changes.length > 0 ? job.access.refusal('write', job.namespace) : undefined;
  if (refusal !== undefined) return failureReply(refusal);
  // As in Redis, a script that raises an error keeps what it wrote before.
  draft.run(applyChanges, result.changes);
  return result.reply;
}

function applyChanges(draft: KeyDraft, changes: readonly Change[]): Reply {
  for (const { key, entry } of changes) draft.set(key, entry);
  return OK;
}

/** Counts the bytes of a change as a transaction does. */
export function changeBytes(change: Change | undefined): number {
  return change === undefined ? 0 : change.key.length + (change.entry?.stored.length ?? 0);
}

function writeSizeRefusal(draft: KeyDraft): KvError | undefined {
  if (draft.writtenBytes <= DATA_LIMITS.transactionBytes) return undefined;
  let bytes = 0;
  for (const change of draft.changes.values()) bytes += changeBytes(change);
  if (bytes <= DATA_LIMITS.transactionBytes) return undefined;
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    `a transaction or script can write at most ${formatSize(DATA_LIMITS.transactionBytes)}; split it`,
  );
}

/** Estimates the size of a reply. */
export function replyBytes(reply: Reply): number {
  if (reply instanceof Uint8Array) return DATA_LIMITS.replyItemBytes + reply.length;
  if (typeof reply !== 'object' || reply === null) return DATA_LIMITS.replyItemBytes;
  if ('text' in reply) return DATA_LIMITS.replyItemBytes + reply.text.length;
  const items = 'kind' in reply ? ('items' in reply ? reply.items : []) : reply;
  return items.reduce((sum: number, item) => sum + replyBytes(item), DATA_LIMITS.replyItemBytes);
}

export function replySizeRefusal(bytes: number): KvError | undefined {
  if (bytes <= DATA_LIMITS.replyBytes) return undefined;
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    `a reply can have at most ${formatSize(DATA_LIMITS.replyBytes)}; read less at a time`,
  );
}
