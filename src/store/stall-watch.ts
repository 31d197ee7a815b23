import { LIMITS } from '../core/limits.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import type { NodeEnv } from '../env/env.js';
import { SHORTAGES, type Disk } from '../env/storage.js';
import type { TaskGroup } from '../env/task-group.js';
import { errorMessage } from '../stdx/as-error.js';
import { formatDuration } from '../stdx/duration.js';

const { diskPollMs, diskStallMs } = STORE_LIMITS;

interface StallListener {
  setStalled(reason: string | undefined): void;
  setNotice(kind: 'stalling', applies: boolean): void;
}

/** Probes the disk, and reports while it hangs or fails, even if the node is idle. */
export class StallWatch {
  readonly #env: Pick<NodeEnv, 'disk'>;
  readonly #listener: StallListener;
  readonly #tasks: TaskGroup;
  /** The age of the pending probe. It grows with each tick, so a pause of the process is no stall. */
  #waitedMs: number | undefined;

  constructor(env: Pick<NodeEnv, 'disk' | 'metrics'>, listener: StallListener, tasks: TaskGroup) {
    this.#env = env;
    this.#listener = listener;
    this.#tasks = tasks;
    env.metrics.gaugeFrom(
      {
        name: 'kv_disk_stall_seconds',
        help: 'How long a disk operation has been pending, in steps of 2 s.',
      },
      () => (this.#waitedMs ?? 0) / 1000,
    );
  }

  start(): void {
    this.#tasks.every(diskPollMs, () => {
      if (this.#waitedMs === undefined) void this.#probe();
      else if ((this.#waitedMs += diskPollMs) >= diskStallMs)
        this.#listener.setStalled(stallText(this.#env.disk));
      else if (this.#waitedMs >= diskStallMs - LIMITS.balancerNoticeMs)
        this.#listener.setNotice('stalling', true);
    });
  }

  async #probe(): Promise<void> {
    this.#waitedMs = 0;
    const failure = await this.#env.disk.probe().then(
      () => undefined,
      (error: unknown) => `the data disk fails a test write: ${errorMessage(error)}`,
    );
    // A probe that took long is itself part of the stall, so only a fast one ends it.
    if (!this.#tasks.isStopping() && this.#waitedMs < diskStallMs)
      this.#listener.setStalled(failure);
    this.#listener.setNotice('stalling', false);
    this.#waitedMs = undefined;
  }
}

/** Says why disk operations do not end, and what to do. */
export function stallText(disk: Pick<Disk, 'shortage'>): string {
  const shortage = disk.shortage();
  return shortage === undefined
    ? `the data disk has hung for over ${formatDuration(diskStallMs)}: check whether its volume is frozen, detached or overloaded`
    : SHORTAGES[shortage];
}
