import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { Random } from '../../env/random.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { ScheduledFault } from '../faults/fault.js';
import type { NodeRun } from '../node-run.js';
import type { World } from '../run/world.js';
import { pick, type KeySpace, type SimKey } from '../workload/key-space.js';
import type { SimClient } from '../workload/sim-client.js';

const BURSTS_PER_MINUTE = 1.5;
const BURSTS_MIN = 4;
/** A burst is a series of volleys. In each, every client starts a few operations at once. */
const VOLLEYS = 8;
const VOLLEY_MS = 3;
const VOLLEY_OPERATIONS_MAX = 3;
const GAP_MAX_MS = 500;
/** A burst that meets a fault starts this long before it at most, or twice as long after it. */
const LEAD_MS = 500;
/** The share of bursts in which one node has enough reads to make clients spread theirs. */
const SPREAD_SHARE = 0.25;

export interface HotBurstsParts {
  readonly world: World;
  readonly random: Random;
  readonly keys: KeySpace;
  readonly clients: readonly SimClient[];
}

/**
 * Makes one key hot now and then, mostly as a fault begins. Unrecorded reads at each node supply
 * the rate, so that the history holds only the operations of the clients.
 */
export class HotBursts {
  readonly #parts: HotBurstsParts;
  #isStopped = false;

  constructor(parts: HotBurstsParts) {
    this.#parts = parts;
  }

  /** Schedules the bursts of a workload. Its faults are timed from now. */
  start(faults: readonly ScheduledFault[], minutes: number): void {
    const { random } = this.#parts;
    for (let i = 0; i < Math.max(BURSTS_MIN, minutes * BURSTS_PER_MINUTE); i++) {
      const meetsFault = faults.length > 0 && random.nextFloat() < 0.8;
      const atMs = meetsFault
        ? pick(faults, random).atMs + (3 * random.nextFloat() - 1) * LEAD_MS
        : random.nextFloat() * minutes * 60_000;
      this.#after(Math.max(0, atMs), () => this.#burst());
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  #burst(): void {
    const { world, random, keys } = this.#parts;
    const key = keys.chooseShared(random);
    const nodes = world.cluster.running();
    const busiest = random.nextFloat() < SPREAD_SHARE ? pick(nodes, random) : undefined;
    for (const run of nodes)
      heat(run, key, run === busiest ? LIMITS.spreadFromPerSecond : HOT_LIMITS.hotPerSecond);
    // Copies grow old only while nobody writes.
    const writingVolleys = 1 + (random.nextU32() % VOLLEYS);
    let atMs = 0;
    for (let volley = 0; volley < VOLLEYS; volley++) {
      const draw = random.nextFloat();
      atMs += draw * draw * GAP_MAX_MS;
      this.#volley(key, atMs, volley < writingVolleys);
    }
  }

  #volley(key: SimKey, atMs: number, mayWrite: boolean): void {
    const { clients, random } = this.#parts;
    for (const client of clients)
      for (let left = random.nextU32() % VOLLEY_OPERATIONS_MAX; left >= 0; left--)
        this.#after(atMs + random.nextFloat() * VOLLEY_MS, () => client.startOn(key, { mayWrite }));
  }

  #after(delayMs: number, run: () => void): void {
    this.#parts.world.cluster.scheduler.after(delayMs, () => {
      if (!this.#isStopped) run();
    });
  }
}

/** Gives a node more reads of a key than a threshold, which the sketch undercounts a little. */
function heat({ process, node }: NodeRun, { name }: SimKey, threshold: number): void {
  const key = utf8Encode(name);
  const request = {
    kind: 'exists',
    namespace: 'default',
    key,
    level: 'one',
    trace: false,
  } as const;
  process.run(() => {
    for (let i = 0; i < threshold + 2 * HOT_LIMITS.trackedCount; i++)
      node.execute(request, LIMITS.requestMs, () => undefined);
  });
}
