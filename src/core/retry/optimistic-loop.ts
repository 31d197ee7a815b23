import { byteText } from '../../stdx/byte-text.js';
import { compareBytes } from '../../stdx/bytes.js';
import { KvError } from '../errors.js';
import type { SnapshotRequest, TransactRequest, Turn } from '../operations.js';
import { nameAfterLoss } from '../serial/turn-age.js';
import { unchangedSince, type PartitionSnapshot } from '../snapshot.js';
import {
  conditionCount,
  TRANSACTION_KEYS_MAX,
  type Condition,
  type Transaction,
} from '../transaction.js';
import type { Version } from '../version/version.js';
import type { RetryTime } from './retry-schedule.js';

/** Sends a snapshot request, which may take up to `timeoutMs`. */
type SendRead = (
  query: Pick<SnapshotRequest, 'keys' | 'turn'>,
  timeoutMs: number,
) => Promise<PartitionSnapshot | KvError>;

/** The turn of a run. */
interface Claim {
  readonly turn: Turn;
  /** The keys to reserve, by `byteText`. Undefined means all that it reads. */
  readonly keys: ReadonlySet<string> | undefined;
}

/** The fields of the request that commits a run. */
export type OptimisticCommit = Transaction & Pick<TransactRequest, 'turn' | 'isOptimistic'>;

/** The library's `transaction()`, or a queue of the Redis listener. */
export interface OptimisticCaller {
  readonly clock: { monotonicMs(): number; wallMs(): number };
  readonly random: { nextU32(): number };
  /** The time may grow while the loop runs. */
  readonly time: () => RetryTime;
  /** Sends a commit without writes. It must not throw, because a turn also runs out by itself. */
  readonly giveBack: (commit: OptimisticCommit, timeoutMs: number) => Promise<unknown>;
}

/** Each conflict makes the next turn longer by this, plus twice the time that the run needed. */
const TURN_MS = 100;
const TURN_MAX_MS = 1_000;
/** Every turn has this on top. It counts from its first reservation, and must outlast the others and the commit. */
const TURN_SLACK_MS = 300;
const NOTHING: Transaction = { conditions: [], writes: [] };
/** The share of the timeout that is kept for a commit. With less, its outcome could stay unknown. */
export const COMMIT_SHARE = 0.1;

/**
 * Repeats `attempt`, which reads, runs and commits, until it returns anything but a conflict.
 *
 * - A **conflict** is a failed condition that wrote nothing. After any other error, a second run could apply too.
 * - After a conflict, a run that may write reads with a **turn**. The nodes' line orders the callers, so they never pause.
 * - The first turn reserves only the keys that were written or have conflicted. If that does not help, the next reserves all.
 * - A caller that has lost a turn keeps its age. It goes ahead of younger calls, which can no longer take its keys.
 * - A run that does not commit gives its turn back.
 * - A caller waits for its turn only until the time for the commit begins, and then gets KV_CONTENDED.
 */
export async function runOptimistically<T>(
  caller: OptimisticCaller,
  attempt: (run: OptimisticRun) => Promise<T | KvError>,
): Promise<T | KvError> {
  for (let run = new OptimisticRun(caller, 1, undefined); ;) {
    let end: T | KvError;
    try {
      end = await attempt(run);
    } finally {
      if (run.hasTurn) await caller.giveBack(run.commitOf(NOTHING), TURN_MAX_MS);
    }
    if (!isConflict(end)) return end;
    if (waitMsOf(caller) <= 0) return contended(end, run.number);
    run = run.next(end);
  }
}

/** Whether a run had no effect, because another writer has changed what it read. */
export function isConflict(end: unknown): end is KvError {
  return (
    end instanceof KvError && end.code === 'KV_CONDITION_FAILED' && end.outcome === 'not_applied'
  );
}

interface EndedRun {
  readonly commit: Transaction;
  /** The time from its reads to its commit. */
  readonly neededMs: number;
  /** Undefined if it was the first to have a conflict. */
  readonly holdMs: number | undefined;
  /** A node's time when it got its turn, if it had one. */
  readonly grantedMs: number | undefined;
}

/** Returns the turn of the run that follows a conflict. The time of `name` does not count, because it may be a client's. */
export function claimAfter(
  { condition }: KvError,
  { commit: { conditions, writes }, neededMs, holdMs, grantedMs }: EndedRun,
  name: Version,
): Claim {
  const age = grantedMs === undefined ? name : nameAfterLoss(name, grantedMs);
  const wantedMs = Math.ceil((holdMs ?? TURN_SLACK_MS) + TURN_MS + 2 * neededMs);
  // Another key stands for a range in a turn.
  const isNarrow =
    holdMs === undefined && condition && conditions.every(({ kind }) => kind !== 'range');
  const keys = isNarrow
    ? new Set([condition, ...writes].map(({ key }) => byteText(key)))
    : undefined;
  return { turn: { age, holdMs: Math.min(TURN_MAX_MS, wantedMs) }, keys };
}

/** Returns the read that takes a turn. The keys that it reserves come first. */
export function turnQuery(
  keys: readonly Uint8Array[],
  claim: Claim,
): { readonly keys: Uint8Array[]; readonly turn: Turn & { readonly reserved: number } } {
  const isWanted = (key: Uint8Array): boolean => claim.keys?.has(byteText(key)) !== false;
  // Callers that read the same keys in another order must stand in the same line.
  const wanted = keys.filter(isWanted).sort(compareBytes);
  return {
    keys: [...wanted, ...keys.filter((key) => !isWanted(key))],
    turn: { ...claim.turn, reserved: wanted.length || keys.length },
  };
}

/** One run of the loop, which prepares its reads and its commit. */
export class OptimisticRun {
  /** Counts from 1. Each earlier run has had a conflict. */
  readonly number: number;
  readonly #claim: Claim | undefined;
  readonly #caller: OptimisticCaller;
  /** The time from its start, or its last `read`, to its commit. */
  #neededMs = 0;
  #commit: Transaction = NOTHING;
  #readMs: number;
  #grantedMs: number | undefined;
  /** A condition for each key of the turn that it holds, by `byteText`. */
  #reserved: Map<string, Condition> | undefined;

  constructor(caller: OptimisticCaller, number: number, claim: Claim | undefined) {
    this.#caller = caller;
    this.number = number;
    this.#claim = claim;
    this.#readMs = caller.clock.monotonicMs();
  }

  get hasTurn(): boolean {
    return this.#reserved !== undefined;
  }

  /** Returns the run that follows a conflict. */
  next(conflict: KvError): OptimisticRun {
    const { clock, random } = this.#caller;
    const ms = Math.floor(clock.wallMs());
    const last = this.#claim?.turn;
    const age = last?.age ?? {
      ms,
      logical: 0,
      writerHi: random.nextU32(),
      writerLo: random.nextU32(),
    };
    const ended = {
      commit: this.#commit,
      neededMs: this.#neededMs,
      holdMs: last?.holdMs,
      grantedMs: this.#grantedMs,
    };
    return new OptimisticRun(this.#caller, this.number + 1, claimAfter(conflict, ended, age));
  }

  /** Reads keys at one instant, with a turn if an earlier run has had a conflict and this one may write. */
  async read(
    keys: readonly Uint8Array[],
    mayWrite: boolean,
    send: SendRead,
  ): Promise<PartitionSnapshot | KvError> {
    const { clock, time } = this.#caller;
    const claim = mayWrite ? this.#claim : undefined;
    const snapshot = await (claim === undefined
      ? send({ keys }, Math.max(1, Math.ceil(time().deadlineMs - clock.monotonicMs())))
      : this.#takeTurn(keys, claim, send));
    this.#readMs = clock.monotonicMs();
    // Without the conflicts, this read would have had all the time.
    const isLate =
      this.number > 1 && snapshot instanceof KvError && snapshot.code === 'KV_READ_TIMEOUT';
    return isLate ? contended(snapshot, this.number) : snapshot;
  }

  async #takeTurn(
    keys: readonly Uint8Array[],
    claim: Claim,
    send: SendRead,
  ): Promise<PartitionSnapshot | KvError> {
    const { keys: sent, turn } = turnQuery(keys, claim);
    const snapshot = await send(
      { keys: sent, turn },
      Math.max(1, Math.ceil(waitMsOf(this.#caller))),
    );
    if (snapshot instanceof KvError) return snapshot;
    this.#grantedMs ??= snapshot.nowMs;
    const states = new Map(sent.map((key, at) => [key, snapshot.entries[at]!]));
    // A node of 0.10.0 reserves all the keys.
    const reserved = (this.#reserved ??= new Map<string, Condition>());
    for (const [key, state] of states)
      reserved.getOrInsert(byteText(key), unchangedSince(key, state));
    return { ...snapshot, entries: keys.flatMap((key) => states.get(key) ?? []) };
  }

  /** Returns the commit, which must then be sent. It tests all keys of the turn, because it frees only those. */
  commitOf({ conditions, writes }: Transaction): OptimisticCommit {
    const reserved = this.#reserved;
    this.#reserved = undefined;
    this.#commit = { conditions, writes };
    this.#neededMs = this.#caller.clock.monotonicMs() - this.#readMs;
    if (reserved === undefined) return { conditions, writes, isOptimistic: true };
    for (const { kind, key } of conditions) if (kind !== 'range') reserved.delete(byteText(key));
    const room = Math.max(0, TRANSACTION_KEYS_MAX - conditionCount(conditions));
    const all = [...conditions, ...reserved.values().take(room)];
    return { conditions: all, writes, turn: this.#claim?.turn.age, isOptimistic: true };
  }
}

function waitMsOf({ clock, time }: OptimisticCaller): number {
  const { deadlineMs, timeoutMs } = time();
  return deadlineMs - COMMIT_SHARE * timeoutMs - clock.monotonicMs();
}

function contended(last: KvError, runs: number): KvError {
  return new KvError(
    'KV_CONTENDED',
    `the transaction conflicted with other writes until it timed out; in attempt ${runs}, ${last.message}`,
    { reason: 'contention', condition: last.condition, cause: last },
  );
}
