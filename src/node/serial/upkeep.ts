import { KvError } from '../../core/errors.js';
import type { KeyValue, Receipt } from '../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeReceipt,
  decodeStateKey,
  encodeReceipt,
  STATE_KEYS,
  STATE_KIND,
  STATE_PREFIX,
  type StateKey,
} from '../../core/serial/state-format.js';
import type { ClusterSettings } from '../../core/settings.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { HlcService } from '../services.js';
import { Pace } from '../store/pace.js';
import { replaceReceipt, type RangeStateParts } from './range-state.js';
import { damagedReceipt } from './receipts.js';
import type { SerialCoordinator } from './serial-coordinator.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import type { KeyRange } from '../../env/storage.js';

export interface UpkeepParts extends RangeStateParts {
  readonly clock: Clock;
  readonly hlc: HlcService;
  readonly random: Random;
  readonly log: Logger;
  readonly settings: () => ClusterSettings;
  readonly coordinator: Pick<SerialCoordinator, 'settle'>;
  readonly stopping: AbortSignal;
}

const RECEIPTS_START = Uint8Array.of(STATE_PREFIX, STATE_KIND.receipt);

/** Finishes abandoned proposals, and removes expired receipts, purged heads and unowned state. */
export class Upkeep {
  readonly #parts: UpkeepParts;
  #running: Promise<unknown> | undefined;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
  }

  /** Idempotent. */
  start(): void {
    const { graceMs } = this.#parts.settings();
    this.#running ??= Promise.all([
      this.#repeat(SERIAL_LIMITS.openLookMs, () => this.#finishAbandoned()),
      this.#repeat(Math.min(SERIAL_LIMITS.receiptSweepMs, graceMs), async () => {
        // Every write leaves a receipt, so this sweep must keep up with the writes.
        if (await this.#sweep({ gte: RECEIPTS_START, lt: STATE_KEYS.lt }, 1))
          this.#parts.filter.complete();
      }),
      this.#repeat(Math.min(SERIAL_LIMITS.headSweepMs, graceMs), () =>
        this.#sweep({ gte: STATE_KEYS.gte, lt: RECEIPTS_START }, STORE_LIMITS.scrubRestsPerWork),
      ),
    ]);
  }

  /** Resolves when work in progress has finished. Abort `stopping` first. */
  async idle(): Promise<void> {
    await this.#running;
  }

  async #repeat(everyMs: number, work: () => Promise<unknown>): Promise<void> {
    const { clock, random, acceptor, log, stopping } = this.#parts;
    const isStopped = (): boolean => stopping.aborted;
    for (;;) {
      // Jitter keeps the owners of a partition from competing to finish it.
      await pause(clock, (everyMs * (1 + random.nextFloat())) / 2, stopping);
      if (isStopped()) return;
      try {
        await acceptor.open();
        await work();
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (!isStopped()) log.warn('could not maintain the Paxos state; will retry', { error });
      }
    }
  }

  async #finishAbandoned(): Promise<void> {
    const { lanes, clock, coordinator, log } = this.#parts;
    const dueMs = clock.monotonicMs() - SERIAL_LIMITS.openMs;
    await eachAtOnce([...lanes.unsettled.keys()], SERIAL_LIMITS.settlesAtOnce, async (lane) => {
      if ((lanes.unsettled.get(lane) ?? Infinity) > dueMs) return;
      await coordinator
        .settle(lane.address.namespace, lane.address.partition)
        .catch((error: unknown) => {
          if (!(error instanceof KvError)) throw error;
          log.debug('could not finish an open proposal; will retry', { error });
        });
    });
  }

  /** Returns whether it reached the end of the range. */
  async #sweep(range: KeyRange, restsPerWork: number): Promise<boolean> {
    const { state, clock, hlc, stopping } = this.#parts;
    if (!hlc.isCompared()) return false;
    const pace = new Pace(clock, {
      restsPerWork,
      bytesPerSecond: STORE_LIMITS.sweepBytesPerSecond,
    });
    let after: Uint8Array | undefined;
    const sweepPage = async (): ReturnType<typeof state.page> => {
      const page = await state.page(range, after);
      await Promise.all(page.entries.map((entry) => this.#sweepEntry(entry)));
      return page;
    };
    do after = (await pace.work(stopping, sweepPage)).until;
    while (after !== undefined && !stopping.aborted);
    return after === undefined;
  }

  async #sweepEntry({ key, value }: KeyValue): Promise<void> {
    const { state, lanes, acceptor, isOwned } = this.#parts;
    const address = decodeStateKey(key);
    if (address === undefined) return;
    if (address.kind === STATE_KIND.receipt) this.#parts.filter.note(address.id);
    if (!isOwned(address)) {
      const refuses = (): KvError | undefined =>
        isOwned(address)
          ? new KvError('KV_EPOCH_CHANGED', 'this node now owns the range')
          : undefined;
      await state.write({ operations: [{ type: 'del', key }], priority: 'background', refuses });
    } else if (address.kind === STATE_KIND.receipt)
      await this.#sweepReceipt(address, { key, value });
    // A corrupt head passes this test too, so that loading it starts its replacement.
    else if (
      address.kind === STATE_KIND.head &&
      (decodeHead(key, value)?.ballot.ms ?? 0) <= state.watermarkOf(address)
    ) {
      const lane = lanes.of(address);
      await lane.inTurn(() => acceptor.purge(lane));
    }
  }

  async #sweepReceipt(address: StateKey, { key, value }: KeyValue): Promise<void> {
    const { hlc, settings } = this.#parts;
    const marginMs = 2 * settings().clockSkewMaxMs;
    // Replies carry this clock, so a coordinator that misses the receipt also knows that it expired.
    const nowMs = hlc.read().ms;
    const isExpired = (held: Receipt | undefined): boolean =>
      held !== undefined && held.untilMs + marginMs < nowMs;
    const receipt = decodeReceipt(key, value);
    if (isExpired(receipt))
      await replaceReceipt(this.#parts, address, {
        operation: { type: 'del', key },
        replaces: isExpired,
      });
    else if (receipt === undefined) {
      const marker = encodeReceipt(key, damagedReceipt(address.id, nowMs + SERIAL_LIMITS.userIdMs));
      await replaceReceipt(this.#parts, address, {
        operation: { type: 'put', key, value: marker },
        replaces: (held) => held === undefined,
      });
    }
  }
}
