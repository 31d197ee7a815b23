import { KvError } from '../../core/errors.js';
import { partitionOf } from '../../core/ring/token.js';
import type { Counter } from '../../env/metrics.js';
import { byteText } from '../../stdx/byte-text.js';
import { filled } from '../../stdx/filled.js';
import type { Steps } from '../../stdx/steps.js';
import { errorReply, OK, type ErrorReply, type Reply } from '../reply.js';
import { isValidKey } from './command.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import { writes, type Failure, type JobContent, type Step } from './job.js';
import { replyBytes, replySizeRefusal } from './run-steps.js';

/** The part of a step that concerns one key. */
interface Piece {
  /** The position of the step, and of the key among its keys. */
  readonly step: number;
  at: number;
  /** The earlier positions of the same key in a bulk command. Only the last one runs. */
  repeats: number[] | undefined;
}

/** Everything that the steps do to one key. It is never split. */
interface KeyWork {
  /** Undefined for keys that cannot exist, and for commands that must fail. */
  readonly key: Uint8Array | undefined;
  readonly pieces: Piece[];
  bytes: number;
}

/** Keys of one partition that fit one transaction. */
export type Group = readonly KeyWork[];

const BULK = new Set(['mget', 'exists', 'touch', 'mset', 'del', 'unlink']);
const SETS = new Set(['set', 'setex', 'psetex', 'mset']);
const EXPIRES = new Set(['expire', 'pexpire', 'expireat', 'pexpireat']);
/** Room for the escape of a string. */
const ESCAPE_BYTES = 9;
/** The keys between two chances for other connections to run. */
const STEP_KEYS = 256;

/** Whether a command may be split by key. */
export function isBulk({ spec, keys }: Step): boolean {
  return BULK.has(spec.name) && keys.length > 0;
}

/** Whether a transaction only reads, only deletes, or only sets values and their expiries. */
function* isSplittable(steps: readonly Step[]): Steps<boolean> {
  const kinds = new Set<string>();
  const setKeys = new Set<string>();
  const hasExpiry = steps.some(({ spec }) => EXPIRES.has(spec.name));
  for (const [at, { spec, effect, keys, script }] of steps.entries()) {
    if (at % STEP_KEYS === 0) yield;
    if (script !== undefined) return false;
    if (keys.length === 0) continue;
    if (SETS.has(spec.name) && effect !== 'update') {
      if (hasExpiry) for (const key of keys) setKeys.add(byteText(key));
      kinds.add('set');
    } else if (effect !== 'update') kinds.add(effect);
    else if (!EXPIRES.has(spec.name) || !setKeys.has(byteText(keys[0]!))) return false;
  }
  return kinds.size <= 1;
}

/** Divides the keys of bulk commands, and of commands on one key, into groups. There are none if the steps cannot be split. */
export function* groupsOf(steps: readonly Step[]): Steps<Group[]> {
  if (!(yield* isSplittable(steps))) return [];
  const groups: KeyWork[][] = [];
  const filling = new Map<string, { readonly group: KeyWork[]; bytes: number }>();
  const { byKey, keyless } = yield* workOf(steps);
  let count = 0;
  for (const [key, work] of byKey.values()) {
    if (++count % STEP_KEYS === 0) yield;
    const partition = byteText(partitionOf(key));
    const last = filling.get(partition);
    const fits =
      last !== undefined &&
      last.group.length < DATA_LIMITS.keys &&
      last.bytes + work.bytes <= DATA_LIMITS.transactionBytes;
    if (fits) {
      last.group.push(work);
      last.bytes += work.bytes;
    } else {
      const group = [work];
      groups.push(group);
      filling.set(partition, { group, bytes: work.bytes });
    }
  }
  if (keyless.pieces.length === 0) return groups;
  const [first = [], ...others] = groups;
  return [[...first, keyless], ...others];
}

function* workOf(steps: readonly Step[]): Steps<{
  readonly byKey: ReadonlyMap<string, readonly [Uint8Array, KeyWork]>;
  readonly keyless: KeyWork;
}> {
  let count = 0;
  const byName = new Map<string, readonly [Uint8Array, KeyWork]>();
  const keyless: KeyWork = { key: undefined, pieces: [], bytes: 0 };
  const workFor = (key: Uint8Array | undefined): KeyWork => {
    if (key === undefined || !isValidKey(key)) return keyless;
    const name = byteText(key);
    const known = byName.get(name) ?? [key, { key, pieces: [], bytes: 2 * key.length }];
    byName.set(name, known);
    return known[1];
  };
  for (const [index, step] of steps.entries()) {
    const { spec, args, keys } = step;
    const width = isBulk(step) ? spec.keys[2] : args.length - 1;
    for (let at = 0; 1 + at * width < args.length; at++) {
      if (++count % STEP_KEYS === 0) yield;
      const start = 1 + at * width;
      const work = workFor(keys.length === 0 ? undefined : args[start]);
      const last = work.pieces.at(-1);
      if (last?.step !== index) work.pieces.push({ step: index, at, repeats: undefined });
      else {
        (last.repeats ??= []).push(last.at);
        last.at = at;
      }
      if (!SETS.has(spec.name)) continue;
      for (const { length } of args.slice(start + 1, start + width)) work.bytes += length;
      work.bytes += ESCAPE_BYTES;
    }
  }
  return { byKey: byName, keyless };
}

export interface SplitParts {
  readonly steps: readonly Step[];
  readonly groups: readonly Group[];
  readonly isTransaction: boolean;
  /** Whether a group that is too large to read may be divided again. */
  readonly mayHalve: boolean;
  readonly partialWrites: Counter;
  readonly submit: (job: JobContent) => void;
  /** Gets the reply of each step, or the error of the whole. */
  readonly done: (result: Reply[] | ErrorReply) => void;
}

/** Runs groups as separate jobs and merges their replies. Each is atomic; the whole is not. */
export class SplitRun {
  readonly #parts: SplitParts;
  /** By step and key. */
  readonly #replies: Reply[][];
  readonly #isWrite: boolean;
  #next = 0;
  #openJobs = 0;
  #openKeys = 0;
  #isStarting = false;
  #replyBytes = 0;
  #hasSucceeded = false;
  #failure: Failure | undefined;

  constructor(parts: SplitParts) {
    this.#parts = parts;
    this.#replies = parts.steps.map((step) =>
      isBulk(step) ? filled<Reply>((step.args.length - 1) / step.spec.keys[2], null) : [],
    );
    this.#isWrite = writes(parts.steps);
  }

  /** Submits groups while few keys are in flight. After a failure it submits no more. */
  advance(): void {
    if (this.#isStarting) return;
    const { groups, submit, done } = this.#parts;
    this.#isStarting = true;
    while (this.#failure === undefined && this.#openKeys <= DATA_LIMITS.splitKeys) {
      const group = groups[this.#next++];
      if (group === undefined) break;
      submit(this.#jobOf(group));
    }
    this.#isStarting = false;
    if (this.#openJobs === 0) done(this.#failure ? this.#errorOf(this.#failure) : this.#merged());
  }

  #jobOf(group: Group): JobContent {
    const { isTransaction, mayHalve } = this.#parts;
    const pieces = group.flatMap((work) => work.pieces);
    const steps = pieces.map((piece) => this.#stepOf(piece));
    const keys = group.map(({ key }) => key).filter((key) => key !== undefined);
    const close = (): void => {
      this.#openJobs -= 1;
      this.#openKeys -= keys.length;
    };
    const halve = (): JobContent[] => {
      close();
      const middle = group.length >> 1;
      return [this.#jobOf(group.slice(0, middle)), this.#jobOf(group.slice(middle))];
    };
    // A set is too large because of its own values, and must then fail with its whole group.
    const isHalvable =
      mayHalve && keys.length > 1 && !steps.some(({ spec }) => SETS.has(spec.name));
    this.#openJobs += 1;
    this.#openKeys += keys.length;
    return {
      steps,
      keys,
      watched: isTransaction ? [] : undefined,
      halve: isHalvable ? halve : undefined,
      done: (result) => {
        close();
        if (Array.isArray(result)) this.#keep(pieces, result);
        else if (result !== 'changed') this.#noteFailure(result);
        this.advance();
      },
    };
  }

  #stepOf({ step: index, at }: Piece): Step {
    const step = this.#parts.steps[index]!;
    if (!isBulk(step)) return step;
    const { spec, args, effect } = step;
    const width = spec.keys[2];
    const own = args.slice(1 + at * width, 1 + (at + 1) * width);
    const keys = isValidKey(own[0]!) ? [own[0]!] : [];
    return { spec, args: [args[0]!, ...own], effect, keys, script: undefined };
  }

  #keep(pieces: readonly Piece[], replies: readonly Reply[]): void {
    this.#hasSucceeded = true;
    for (const [index, { step, at, repeats = [] }] of pieces.entries()) {
      const reply = replies[index]!;
      const all = this.#replies[step]!;
      all[at] = reply;
      // A delete counts a key once.
      if (this.#isWrite) continue;
      for (const earlier of repeats) all[earlier] = reply;
      this.#replyBytes += replyBytes(reply) * (1 + repeats.length);
    }
    const error = replySizeRefusal(this.#replyBytes);
    if (error !== undefined) this.#noteFailure({ error, isPartial: false });
  }

  #noteFailure(failure: Failure): void {
    this.#hasSucceeded ||= failure.isPartial;
    if (this.#failure === undefined || failure.error.outcome !== 'not_applied')
      this.#failure = failure;
  }

  #errorOf({ error }: Failure): ErrorReply {
    const { groups, partialWrites } = this.#parts;
    const { code, message, outcome } = error;
    if (!this.#isWrite) return failureReply(error);
    if (this.#hasSucceeded) {
      partialWrites.inc();
      const rest = outcome === 'not_applied' ? 'were not' : 'may or may not be';
      return errorReply(
        `ERR ${code} partly applied: some keys were written, and the others ${rest}: ${message}`,
      );
    }
    if (outcome === 'not_applied' || groups.length === 1) return failureReply(error);
    partialWrites.inc();
    return failureReply(new KvError(code, `it may be partly applied: ${message}`, { outcome }));
  }

  #merged(): Reply[] {
    return this.#parts.steps.map((step, index) => {
      const replies = this.#replies[index]!;
      if (!isBulk(step)) return replies[0]!;
      if (step.spec.name === 'mset') return OK;
      if (step.spec.name === 'mget') return replies.map((one) => (one as readonly Reply[])[0]!);
      return replies.filter((reply) => reply === 1).length;
    });
  }
}
