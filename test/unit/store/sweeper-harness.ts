import { LIMITS } from '../../../src/core/limits.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import type { WorkScheduler } from '../../../src/pacing/work-scheduler.js';
import { Sweeper } from '../../../src/store/expiry-sweeper.js';
import { DurableHlc } from '../../../src/store/hlc-service.js';
import { StoreUnderTest } from '../../support/store/store-harness.js';

/** How long after its expiry a value becomes due for sweeping. */
export const MARGIN_MS = DEFAULT_SETTINGS.clockSkewMaxMs + LIMITS.clientTotalMs;
/** The time within which a due value is swept, even if an earlier pass missed it. */
export const SWEPT_MS = STORE_LIMITS.sweepAgainMs + STORE_LIMITS.sweepEveryMs + 1_000;

/** A store with its clock and its sweeper. */
export class SweptStore {
  readonly under: StoreUnderTest;
  hlc!: DurableHlc;
  sweeper!: Sweeper;
  tasks!: TaskGroup;
  /** The local clock's offset from its peers. */
  clockOffsetMs = 0;
  hasComparedClocks = true;
  /** Set it before `crash` to sweep beside clients. */
  background: WorkScheduler | undefined;

  private constructor(under: StoreUnderTest) {
    this.under = under;
  }

  static async open(): Promise<SweptStore> {
    const swept = new SweptStore(await StoreUnderTest.open());
    swept.begin();
    return swept;
  }

  /** Starts the clock and the sweeper on the open store. */
  begin(): void {
    const { clock, store, unlikely, log, metrics } = this.under;
    const settings = (): typeof DEFAULT_SETTINGS => DEFAULT_SETTINGS;
    this.hlc = new DurableHlc({
      clock,
      store,
      settings,
      buggify: unlikely.buggify,
      clockOffsetMs: () => (this.hasComparedClocks ? this.clockOffsetMs : undefined),
      commonWallMs: () =>
        this.hasComparedClocks ? clock.wallMs() - this.clockOffsetMs : undefined,
      hasPeers: () => true,
    });
    const env = { clock, metrics, background: this.background, log: log.logger('sweeper') };
    const isCompared = (): boolean => this.hlc.isCompared();
    const tasks = (this.tasks = new TaskGroup(clock));
    const { added } = store;
    this.sweeper = new Sweeper({ tasks, env, store, added, hlc: this.hlc, isCompared, settings });
    void this.hlc.start();
    this.sweeper.start();
  }

  /** Crashes the process and restarts it from the disk contents. */
  async crash(): Promise<void> {
    this.tasks.abort();
    this.hlc.stop();
    await this.under.crash();
    this.begin();
  }

  async advance(ms: number): Promise<void> {
    await this.under.scheduler.advance(ms);
  }

  nowMs(): number {
    return this.under.clock.wallMs();
  }

  swept(): number {
    return this.under.metrics.value('kv_store_swept_total');
  }
}
