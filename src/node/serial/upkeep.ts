import { expected, KvError } from '../../core/errors.js';
import { PACE } from '../../core/pace-limits.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { decodeLockTable } from '../../core/serial/lock-table.js';
import type { KeyValue } from '../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeStateKey,
  STATE_KEYS,
  STATE_KIND,
  type StateKey,
} from '../../core/serial/state-format.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { ContextParts } from '../services.js';
import type { Register } from './paxos/registers.js';
import type { StateRange } from './paxos/state-store.js';
import { RECEIPT_KEYS, ReceiptSweep, type ReceiptSweepParts } from './receipts/receipt-sweep.js';
import type { SerialCoordinator } from './serial-coordinator.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { PageEntry } from '../../env/storage.js';
import { Pacer } from '../../pacing/pacer.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';

export interface UpkeepParts
  extends ContextParts<'clock' | 'background' | 'random' | 'log' | 'tasks'>, ReceiptSweepParts {
  readonly coordinator: Pick<SerialCoordinator, 'settle' | 'finish'>;
  /** Counts the deletes of clients, each of which may leave a head to purge. */
  readonly added?: () => number;
}

interface Sweep {
  readonly pacer: Pacer;
  /** The number of pages to read next. */
  readonly pages: () => number;
  readonly visit: (entries: readonly PageEntry[]) => Promise<unknown>;
}

/** Finishes abandoned proposals and transactions, and removes expired receipts, purged heads and unowned state. */
export class Upkeep {
  readonly #parts: UpkeepParts;
  readonly #headPace: UpkeepPacer;
  /**
   * When each lock table was last noted, and the time of its newest entry then. An entry up to that
   * time counts as abandoned if it stays for long.
   */
  readonly #lockTablesSeen = new WeakMap<
    Register,
    { readonly newestMs: number; readonly sinceMs: number }
  >();
  #isStarted = false;
  #headsSweptMs = 0;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
    this.#headPace = new UpkeepPacer(parts, { added: parts.added, ...PACE.serialHeads });
  }

  /** Idempotent. */
  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#headsSweptMs = this.#parts.clock.monotonicMs();
    const { openPollMs, receiptSweepMs, headPollMs } = SERIAL_LIMITS;
    this.#repeat('open proposals', openPollMs, () => this.#finishAbandoned());
    this.#repeat('transactions', openPollMs, () => this.#finishTransactions());
    this.#repeat('receipt sweep', receiptSweepMs, () => this.#sweepReceipts());
    this.#repeat('head sweep', headPollMs, () => this.#sweepHeadsIfDue());
  }

  #repeat(name: string, everyMs: number, work: () => Promise<unknown>): void {
    const { random, acceptor, log, tasks, settings } = this.#parts;
    // Jitter keeps the owners of a partition from competing to finish it.
    const restMs = (): number =>
      (Math.min(everyMs, settings().graceMs) * (1 + random.nextFloat())) / 2;
    tasks.repeat(name, {
      turn: () => acceptor.open().then(work),
      firstMs: restMs(),
      restMs,
      onError: (error) => log.warn('could not maintain the Paxos state; will retry', { error }),
    });
  }

  async #finishAbandoned(): Promise<void> {
    const { registers, clock, coordinator, log } = this.#parts;
    const nowMs = clock.monotonicMs();
    await eachAtOnce(
      [...registers.unsettled.keys()],
      SERIAL_LIMITS.settlesAtOnce,
      async (register) => {
        const openMs = nowMs - (registers.unsettled.get(register) ?? Infinity);
        if (openMs < patienceMsOf(register)) return;
        await coordinator
          .settle(register.address.namespace, register.address.partition)
          .catch((error: unknown) => {
            log.debug('could not finish an open proposal; will retry', { error: expected(error) });
          });
      },
    );
  }

  /** Goes by how long a register has had its oldest entry, because a busy register is never idle. */
  async #finishTransactions(): Promise<void> {
    const { registers, clock, coordinator, log } = this.#parts;
    const nowMs = clock.monotonicMs();
    const locked = [...registers.unfinished()].filter((one) => one.lastLockTable !== undefined);
    await eachAtOnce(locked, SERIAL_LIMITS.settlesAtOnce, async (register) => {
      const { intents, outcomes } = decodeLockTable(register.lastLockTable);
      const times = [...intents, ...outcomes].map(({ version }) => version.ms);
      const seen = this.#lockTablesSeen.get(register);
      const hasOld = seen !== undefined && times.some((ms) => ms <= seen.newestMs);
      if (hasOld && nowMs - seen.sinceMs < patienceMsOf(register)) return;
      this.#lockTablesSeen.set(register, { newestMs: Math.max(0, ...times), sinceMs: nowMs });
      if (!hasOld) return;
      const { namespace, partition } = register.address;
      await coordinator.finish(namespace, partition, seen.newestMs).catch((error: unknown) => {
        log.debug('could not finish a transaction; will retry', { error: expected(error) });
      });
    });
  }

  async #sweepReceipts(): Promise<void> {
    const sweep = new ReceiptSweep(this.#parts);
    let count = 1;
    const isComplete = await this.#sweep(RECEIPT_KEYS, {
      // A sweep that needs several pages at once is falling behind.
      pacer: new Pacer(this.#parts, () => ({ urgency: count > 1 ? 1 : 0, ...PACE.receipts })),
      pages: () => (count = sweep.nextPages()),
      visit: (entries) => sweep.visit(entries, (address, key) => this.#removeUnowned(address, key)),
    });
    if (!isComplete) return;
    this.#parts.filter.complete();
    this.#parts.state.noteReceiptsSwept(sweep.sweptBeforeMs);
  }

  /** Heads go with the watermark, so their sweep comes as often as that rises. */
  async #sweepHeadsIfDue(): Promise<void> {
    const { clock, settings } = this.#parts;
    const everyMs = Math.min(SERIAL_LIMITS.headSweepMs, purgePolicyOf(settings()).riseMs / 2);
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#headsSweptMs < everyMs) return;
    if (await this.#sweepHeads()) this.#headsSweptMs = nowMs;
  }

  #sweepHeads(): Promise<boolean> {
    const range = { gte: STATE_KEYS.gte, lt: RECEIPT_KEYS.gte };
    const pacer = this.#headPace;
    return this.#sweep(range, {
      pacer,
      pages: () => Math.floor(pacer.step(SERIAL_LIMITS.pageEntries) / SERIAL_LIMITS.pageEntries),
      visit: async (entries) => {
        await Promise.all(entries.map((entry) => this.#sweepHead(entry)));
        pacer.advance(entries.length);
      },
    }).finally(() => pacer.caughtUp());
  }

  /**
   * Passes a range to `visit` page by page, and returns whether it reached the end. Nothing is swept
   * until the clock has been compared with a peer's.
   */
  async #sweep(range: StateRange, { pacer, pages, visit }: Sweep): Promise<boolean> {
    const { state, hlc, tasks } = this.#parts;
    if (!hlc.isCompared()) return false;
    let after: Uint8Array | undefined;
    const sweepPage = async (): ReturnType<typeof state.page> => {
      const page = await state.page(range, after, pages());
      await visit(page.entries);
      return page;
    };
    while (!tasks.isStopping()) {
      if (!(await state.awaitTurn())) {
        await tasks.pause(STORE_LIMITS.purgeAgainMs);
        continue;
      }
      after = (await pacer.work(tasks.signal, sweepPage)).until;
      if (after === undefined) return true;
    }
    return false;
  }

  async #sweepHead({ key, value }: KeyValue): Promise<void> {
    const { state, registers, acceptor, isOwned } = this.#parts;
    const address = decodeStateKey(key);
    if (address === undefined) return;
    if (!isOwned(address)) await this.#removeUnowned(address, key);
    // A corrupt head passes this test too, so that loading it starts its replacement.
    else if (
      address.kind === STATE_KIND.head &&
      (decodeHead(key, value)?.ballot.ms ?? 0) <= state.watermarkOf(address)
    ) {
      const register = registers.of(address);
      await register.withMutex(() => acceptor.purge(register));
    }
  }

  /** Removes an entry of a partition that this node does not own. */
  #removeUnowned(address: StateKey, key: Uint8Array): Promise<void> {
    const { state, isOwned } = this.#parts;
    const refuses = (): KvError | undefined =>
      isOwned(address)
        ? new KvError('KV_EPOCH_CHANGED', 'this node now owns the range')
        : undefined;
    return state.write({ operations: [{ type: 'del', key }], priority: 'background', refuses });
  }
}

/** How long a partition is left to its coordinators. That of a large transaction may be too busy to answer. */
function patienceMsOf({ lastLockTable }: Register): number {
  const { intents, outcomes } = decodeLockTable(lastLockTable);
  return Math.max(
    SERIAL_LIMITS.openMs,
    ...intents.map(({ holdMs }) => holdMs),
    ...outcomes.map((one) => one.intents.length * SERIAL_LIMITS.holdMsPerPartition),
  );
}
