import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Timer } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import { SHORTAGES, type Disk } from '../../env/storage.js';
import { errorMessage } from '../../stdx/as-error.js';
import { formatDuration } from '../../stdx/duration.js';

const { diskPollMs, diskStallMs } = STORE_LIMITS;

/** Probes the disk, and reports while it hangs or fails, even if the node is idle. */
export class StallWatch {
  readonly #env: Pick<NodeEnv, 'clock' | 'disk'>;
  readonly #report: (reason: string | undefined) => void;
  #timer: Timer | undefined;
  /** The age of the pending probe. It grows with each tick, so a pause of the process is no stall. */
  #waitedMs: number | undefined;

  constructor(
    env: Pick<NodeEnv, 'clock' | 'disk' | 'metrics'>,
    report: (reason: string | undefined) => void,
  ) {
    this.#env = env;
    this.#report = report;
    env.metrics.gaugeFrom(
      {
        name: 'kv_disk_stall_seconds',
        help: 'How long a disk operation has been pending, in steps of 2 s.',
      },
      () => (this.#waitedMs ?? 0) / 1000,
    );
  }

  start(): void {
    this.#timer = this.#env.clock.after(diskPollMs, () => {
      this.start();
      if (this.#waitedMs === undefined) void this.#probe();
      else if ((this.#waitedMs += diskPollMs) >= diskStallMs)
        this.#report(stallText(this.#env.disk));
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async #probe(): Promise<void> {
    this.#waitedMs = 0;
    const failure = await this.#env.disk.probe().then(
      () => undefined,
      (error: unknown) => `the data disk fails a test write: ${errorMessage(error)}`,
    );
    // Only a probe that is in time ends a stall.
    if (this.#timer !== undefined && this.#waitedMs < diskStallMs) this.#report(failure);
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
