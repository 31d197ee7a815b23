import { expected, KvError } from '../../../core/errors.js';
import { compareAttempts } from '../../../core/serial/lock-table.js';
import { isAbove, isSame } from '../../../core/serial/paxos-rules.js';
import type { PartitionId } from '../../../core/serial/state-format.js';
import type { Part, StepOf, StepResult } from '../../../core/serial/steps.js';
import type { TransactionWrite } from '../../../core/transaction.js';
import type { Version } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import { byteText } from '../../../stdx/byte-text.js';
import { sizeOf, type Submission } from '../paxos/batch.js';
import { keysReadIn, type Loan } from '../paxos/commands.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { AttemptParts, ResultOf } from './attempt.js';
import { dropping } from './resolver.js';

/** A `decide` that borrows. */
export interface BorrowingCall {
  readonly step: StepOf<'decide'>;
  readonly submission: Submission;
}

interface LoanQuery<T> {
  readonly decider: PartitionId;
  /** The `byteText` of the lender. */
  readonly name: string;
  /** The calls that need it, at least one. */
  readonly calls: readonly T[];
}

const NO_VALUE = new Uint8Array(0);
const ENDED = new KvError('KV_UNAVAILABLE', 'a waiter has ended an earlier copy of the loan');

/** One loan from its request to its end. It is an attempt of its own, which a waiter may abort. */
export class LoanAttempt<T extends BorrowingCall> {
  readonly name: string;
  /** The first calls that need it, as many as one ballot takes. */
  readonly calls = new Set<T>();
  /** Until this monotonic time, it may wait for the other loans of its calls. */
  dueMs = Infinity;
  readonly #parts: AttemptParts;
  readonly #decider: PartitionId;
  readonly #lender: PartitionId;
  readonly #wanted: Part[] = [];
  /** The latest request for it, and the deadline of all. */
  #asked: { readonly step: StepOf<'intend'>; readonly deadlineMs: number } | undefined;
  #unanswered = 0;
  readonly #granted = Promise.withResolvers<ResultOf<'held'>>();
  /** The version of the first intent that was granted. */
  #version: Version | undefined;
  #loan: Loan | undefined;
  #isSpent = false;

  constructor(parts: AttemptParts, { decider, name, calls }: LoanQuery<T>) {
    this.#parts = parts;
    this.#decider = { namespace: decider.namespace, partition: decider.partition };
    this.name = name;
    const borrowedBy = ({ step }: T) => {
      const found = step.borrowed?.find(({ partition }) => byteText(partition) === name);
      assert(found !== undefined, 'a loan serves only calls that borrow its partition');
      return found;
    };
    this.#lender = { namespace: decider.namespace, partition: borrowedBy(calls[0]!).partition };
    let keys = 0;
    let bytes = 0;
    for (const call of calls) {
      const { part } = borrowedBy(call);
      this.calls.add(call);
      this.#wanted.push(part);
      const size = sizeOf({ kind: 'step', step: call.step });
      keys += Math.max(part.ranks.length, size.keys);
      bytes += size.bytes;
      // The ballot also has other commands, such as the last steps of the batch before.
      if (2 * keys >= SERIAL_LIMITS.batchKeys || 2 * bytes >= SERIAL_LIMITS.batchBytes) break;
    }
  }

  /** Whether it is on its way, or has been used. */
  get isBusy(): boolean {
    return this.#loan === undefined || this.#isSpent;
  }

  /** Whether this loan or its successor will cover a call. */
  mayServe(call: T): boolean {
    return this.#isSpent || this.calls.has(call);
  }

  /** If it is on its way and younger than this call, asks again, so that it aborts what the call would abort. */
  inheritAge({ step: { age } }: T): void {
    const asked = this.#asked;
    if (this.#version === undefined && !this.#isSpent && asked && isAbove(asked.step.age, age))
      void this.#ask({ ...asked.step, age }, asked.deadlineMs);
  }

  /** Locks the keys and ids of its calls. Returns the error if that has failed. */
  async take(): Promise<KvError | undefined> {
    const { clock } = this.#parts.context;
    const askedMs = clock.monotonicMs();
    const loan = await this.#intend().catch(expected);
    if (loan instanceof KvError) return loan;
    const nowMs = clock.monotonicMs();
    const { minMs, maxMs } = SERIAL_LIMITS.loanWaitMs;
    this.#loan = loan;
    this.dueMs = nowMs + Math.min(maxMs, Math.max(minMs, nowMs - askedMs));
    return undefined;
  }

  spend(): Loan {
    assert(!this.#isSpent && this.#loan !== undefined, 'a loan serves one batch');
    this.#isSpent = true;
    return this.#loan;
  }

  /** Frees a loan that no call has been run on. */
  async drop(): Promise<void> {
    this.#isSpent = true;
    if (this.#asked !== undefined) await this.#free(this.#asked.step.attempt, undefined);
  }

  /**
   * Ends a loan that was spent. What fails is left to the waiters
   * and the owners.
   * @param known the loans that one decision has ended. About any other, the decider is asked.
   */
  async release(known: ReadonlyMap<Loan, StepResult> | undefined): Promise<void> {
    const { step, resolver } = this.#parts;
    const loan = this.#loan;
    assert(loan !== undefined, 'only a loan that was held is spent');
    const { attempt, partition, version } = loan;
    const end =
      known?.get(loan) ?? (await step(this.#decider, { kind: 'abort', attempt }).catch(expected));
    if (end instanceof KvError) return;
    const ended = end.kind === 'ended' ? end : undefined;
    const outcome = resolver.outcomeFor(partition, loan, ended?.outcome);
    const above = ended?.receipt.version ?? attempt;
    const resolve = { kind: 'resolve', attempt, version, outcome, above } as const;
    const isGone = !((await step(this.#lender, resolve).catch(expected)) instanceof KvError);
    if (isGone && outcome !== undefined)
      resolver.inBackground(() => resolver.release(this.#decider, [], attempt));
  }

  async #free(attempt: Version, version: Version | undefined): Promise<void> {
    await this.#parts.step(this.#lender, dropping(attempt, version)).catch(expected);
  }

  /** The first grant counts. A later request finds the same intent, or stores another, which is freed at once. */
  async #ask(step: StepOf<'intend'>, deadlineMs: number): Promise<void> {
    this.#asked = { step, deadlineMs };
    this.#unanswered += 1;
    const result = await this.#parts.step({ deadlineMs, ...this.#lender }, step).catch(expected);
    this.#unanswered -= 1;
    if (result instanceof KvError || result.kind === 'declined') {
      if (this.#unanswered === 0) this.#granted.reject(result instanceof KvError ? result : ENDED);
      return;
    }
    assert(result.kind === 'held', 'a loan has no id to repeat');
    this.#version ??= result.version;
    if (isSame(this.#version, result.version)) this.#granted.resolve(result);
    else await this.#free(step.attempt, result.version);
  }

  /** @throws KvError */
  async #intend(): Promise<Loan> {
    const { context } = this.#parts;
    const calls = [...this.calls];
    const { age } = calls
      .map((call) => call.step)
      .reduce((a, b) => (compareAttempts(a, b) < 0 ? a : b));
    const deadlineMs = Math.max(...calls.map(({ submission }) => submission.deadlineMs));
    const leftMs = deadlineMs - context.clock.monotonicMs();
    const attempt = context.hlc.issue('order');
    const part = joined(this.#wanted);
    void this.#ask(
      {
        kind: 'intend',
        attempt,
        age,
        holdMs: Math.max(0, Math.floor(Math.min(leftMs / 2, 2 * SERIAL_LIMITS.holdMs))),
        coordinator: context.router.ownId,
        decider: this.#decider.partition,
        mayWound: true,
        part,
        loanIds: distinct(
          this.#wanted.flatMap(({ call, claimedId }) => call?.id ?? claimedId ?? []),
        ),
      },
      deadlineMs,
    );
    const { version, report, snapshot, receipts } = await this.#granted.promise;
    assert(receipts !== undefined, 'a loan returns its receipts');
    context.hlc.observe(version);
    const { partition } = this.#lender;
    return {
      attempt,
      partition,
      version,
      report,
      keys: part.reads,
      entries: snapshot?.entries ?? [],
      receipts,
    };
  }
}

/** The writes only lock their keys. They keep their kinds, because a full disk admits only deletes. */
function joined(parts: readonly Part[]): Part {
  const writes = new Map<string, TransactionWrite>();
  for (const { kind: given, key } of parts.flatMap((part) => part.writes)) {
    const kind = given === 'add' ? 'put' : given;
    const lock = { key, value: NO_VALUE, ttlMs: undefined, expiresAtMs: 'never' } as const;
    writes.set(`${kind} ${byteText(key)}`, kind === 'delete' ? { kind, key } : { kind, ...lock });
  }
  return {
    conditions: [],
    writes: [...writes.values()],
    ranks: Array.from({ length: writes.size }, () => 0),
    reads: distinct(parts.flatMap((part) => keysReadIn(part))),
    keysOnly: false,
    call: undefined,
    turn: undefined,
    fromMs: undefined,
    passedMs: Math.max(...parts.map(({ passedMs }) => passedMs)),
  };
}

function distinct(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  return [...new Map(keys.map((key) => [byteText(key), key])).values()];
}
