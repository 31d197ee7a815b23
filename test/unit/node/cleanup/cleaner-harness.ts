import type { ClusterMetadata } from '../../../../src/core/metadata/cluster-metadata.js';
import { RING_SIZE, slotOf } from '../../../../src/core/ring/token.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { CleanupProgress } from '../../../../src/node/cleanup/cleanup-progress.js';
import { UnownedRangeCleaner } from '../../../../src/node/cleanup/unowned-range-cleaner.js';
import type { Store } from '../../../../src/store/store.js';
import { lowestBudget } from '../../../support/cluster/fixed-budget.js';
import { idOf } from '../../../support/metadata/states.js';
import { ClearUnderTest } from '../../../support/rebalance/clear-harness.js';
import { fourNodes, ViewsUnderTest } from './views-under-test.js';

/**
 * One token in each of the 16 ranges of a four-node ring. Node 1 does not own the first, the fifth
 * and so on.
 */
export const PARTS = Array.from({ length: 16 }, (_, i) => (i * RING_SIZE) / 16 + 5_000);
export const FOREIGN = PARTS.filter((_, i) => i % 4 === 0);
export const OWN = PARTS.filter((_, i) => i % 4 !== 0);

export const slotsOf = (tokens: readonly number[]): readonly number[] => tokens.map(slotOf);

/** The cleaner of node 1. */
export class CleanerUnderTest extends ClearUnderTest {
  views!: ViewsUnderTest;
  cleaner!: UnownedRangeCleaner;
  progress!: CleanupProgress;
  /** The client load that the cleaner sees. */
  hasClients = false;
  /** Number of store scans. */
  scans = 0;
  #tasks!: TaskGroup;

  /** Creates the cleaner in a four-node cluster, without starting it. */
  static override async open(): Promise<CleanerUnderTest> {
    const under = new CleanerUnderTest();
    await under.reopen();
    under.enter(fourNodes());
    return under;
  }

  /** Replaces the cleaner with a new one for the given metadata. */
  enter(metadata: ClusterMetadata | undefined, scan?: Store['scanHeads']): void {
    const { store, clock, metrics, log } = this;
    this.views = new ViewsUnderTest(metadata);
    this.#tasks = new TaskGroup(clock);
    this.progress = new CleanupProgress({ store });
    this.cleaner = new UnownedRangeCleaner({
      progress: this.progress,
      tasks: this.#tasks,
      env: {
        background: lowestBudget(clock, () => this.hasClients),
        clock,
        metrics,
        log: log.logger('clear'),
      },
      ownId: idOf(1),
      store: {
        watermarks: store.watermarks,
        counts: store.counts,
        scan: (range) => store.scan(range),
        scanHeads: (range) => {
          this.scans += 1;
          return scan === undefined ? store.scanHeads(range) : scan(range);
        },
        scanSeen: (range) => store.scanSeen(range),
        remove: store.remove.bind(store),
        engine: store.engine,
        read: store.read.bind(store),
        swap: store.swap.bind(store),
        writeSystem: store.writeSystem.bind(store),
      },
      metadata: this.views,
      forgetTimes: (namespace, runs) => this.times.forget(namespace, runs),
    });
  }

  async stop(): Promise<void> {
    await this.scheduler.settle(this.#tasks.stop(), 60_000);
  }

  async putAll(tokens: readonly number[] = PARTS, count = 1): Promise<void> {
    const names = Array.from({ length: count }, (_, i) => i);
    for (const token of tokens)
      await Promise.all(names.map((i) => this.put({ token: token + i, name: `k${i}` })));
  }

  counted(name: 'records_total' | 'ranges'): number {
    return this.metrics.value(`kv_store_leftover_${name}`);
  }

  /** Returns the log as text. */
  logText(): string {
    return JSON.stringify(this.log.lines.map(({ level, message }) => [level, message]));
  }

  /** Whether the node receives writes for a token of the default namespace. */
  isOwn(token: number): boolean {
    return this.views.now.ownersOf(this.views.namespace, token).write.includes(idOf(1));
  }
}
