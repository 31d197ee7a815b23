import { KvError } from '../../core/errors.js';
import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { errorReply, OK, type ErrorReply, type Reply } from '../reply.js';
import { isValidKey } from './command.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import { writes, type JobContent, type Step } from './job.js';
import { replyBytes, replySizeRefusal } from './run-steps.js';

/** What one step does to one key. */
interface Piece {
  readonly step: Step;
  reply: Reply;
}

/** Keys of one partition that fit a batch, with all their pieces. */
interface Group {
  readonly keys: Uint8Array[];
  readonly pieces: Piece[];
}

interface Whole extends Pick<JobContent, 'steps' | 'watched'> {
  readonly done: (result: Reply[] | ErrorReply) => void;
}

const BULK = new Set(['mget', 'exists', 'touch', 'mset', 'del', 'unlink']);
const EXPIRES = new Set(['expire', 'pexpire', 'expireat', 'pexpireat']);

/**
 * Returns a job for each partition, for steps that only read, only set or only delete. It serves
 * where the engine has no transactions across partitions: in `lww` mode, and during an upgrade.
 * Returns undefined if the steps must stay together.
 */
export function splitJobs(whole: Whole): JobContent[] | undefined {
  const { steps, watched, done } = whole;
  if ((watched?.length ?? 0) > 0 || !isSplittable(steps)) return undefined;
  const pieces = steps.map(piecesOf);
  const groups = groupsOf(pieces.flat());
  if (groups.length < 2) return undefined;
  const errors: KvError[] = [];
  let open = groups.length;
  let bytes = 0;
  return groups.map((group) => ({
    steps: group.pieces.map(({ step }) => step),
    keys: group.keys,
    watched,
    done: (result) => {
      if (Array.isArray(result)) bytes += replyBytes(result);
      const end = replySizeRefusal(bytes) ?? result;
      if (end instanceof KvError) errors.push(end);
      else if (end !== 'changed')
        for (const [at, one] of group.pieces.entries()) one.reply = end[at]!;
      if (--open > 0) return;
      if (errors.length === 0) done(steps.map((step, at) => merged(step, pieces[at]!)));
      else done(errorOf(errors, writes(steps) && errors.length < groups.length));
    },
  }));
}

/** An expiry counts as part of an earlier set of its key. */
function isSplittable(steps: readonly Step[]): boolean {
  const effects = new Set<Step['effect']>();
  const names = new Set<string>();
  for (const { spec, effect, keys, script } of steps) {
    if (script !== undefined) return false;
    if (keys.length === 0 || (EXPIRES.has(spec.name) && names.has(byteText(keys[0]!)))) continue;
    if (effect === 'set') for (const key of keys) names.add(byteText(key));
    effects.add(effect);
  }
  return effects.size === 1 && !effects.has('update');
}

function isBulk({ spec, keys }: Step): boolean {
  return BULK.has(spec.name) && keys.length > 0;
}

function piecesOf(step: Step): Piece[] {
  if (!isBulk(step)) return [{ step, reply: null }];
  const { spec, args, effect } = step;
  const width = spec.keys[2];
  return Array.from({ length: (args.length - 1) / width }, (_, at) => {
    const own = args.slice(1 + at * width, 1 + (at + 1) * width);
    const keys = isValidKey(own[0]!) ? [own[0]!] : [];
    const piece = { spec, args: [args[0]!, ...own], effect, keys, script: undefined };
    return { step: piece, reply: null };
  });
}

function groupsOf(pieces: readonly Piece[]): Group[] {
  const byKey = new Map<string, Group>();
  const filling = new Map<string, Group>();
  const keyless: Piece[] = [];
  for (const piece of pieces) {
    const key = piece.step.keys[0];
    if (key === undefined) {
      keyless.push(piece);
      continue;
    }
    let group = byKey.get(byteText(key));
    if (group === undefined) {
      const partition = byteText(partitionOf(key));
      const last = filling.get(partition);
      const fits = last !== undefined && last.keys.length < DATA_LIMITS.batchKeys;
      group = fits ? last : { keys: [], pieces: [] };
      group.keys.push(key);
      filling.set(partition, group);
      byKey.set(byteText(key), group);
    }
    group.pieces.push(piece);
  }
  const groups = [...new Set(byKey.values())];
  for (const piece of keyless) groups[0]?.pieces.push(piece);
  return groups;
}

function merged(step: Step, pieces: readonly Piece[]): Reply {
  if (!isBulk(step)) return pieces[0]!.reply;
  if (step.spec.name === 'mset') return OK;
  if (step.spec.name === 'mget') return pieces.map(({ reply }) => (reply as readonly Reply[])[0]!);
  return pieces.filter(({ reply }) => reply === 1).length;
}

function errorOf(errors: readonly KvError[], isPartial: boolean): ErrorReply {
  const error = errors.find(({ outcome }) => outcome !== 'not_applied') ?? errors[0]!;
  if (!isPartial) return failureReply(error);
  const rest = error.outcome === 'not_applied' ? 'were not' : 'may or may not be';
  return errorReply(
    `ERR ${error.code} partly applied: some keys were written, and the others ${rest}: ${error.message}`,
  );
}
