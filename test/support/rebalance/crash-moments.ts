import { MOVE_MS, type ChangingCluster } from '../cluster/changing-cluster.js';
import { TEST_SEED } from '../test-seed.js';
import { AWAY_MS, type Crash } from './crashed-plans.js';
import { PlannedRun, type CrashedPlan } from './planned-run.js';

/** A crash point: when the node crashes, and whether its in-flight batch survives. */
export type Moment = Pick<Crash, 'event' | 'left'>;

/** The victim's actions during the latest event. */
interface Acts {
  sent: boolean;
  wrote: boolean;
  /** When the latest batch becomes durable. */
  syncedAtMs: number;
}

/**
 * Returns the distinct crash points of the victim during a plan. There is one after each event in
 * which it **acts**, meaning that it sends a message or submits a batch to its disk.
 *
 * Other events can be skipped. A crash erases memory, so only sent messages and the disk remain.
 * The disk has every synced batch, and all or none of the single in-flight batch. Neither grows
 * between two actions. A sync that completes in between is equivalent to a crash at the previous
 * action with the batch kept. Likewise, a batch submitted in an event with no message is only
 * tested as kept, because losing it gives the state after the previous action.
 *
 * Messages sent to the victim since its last action are lost whether or not they arrived, because a
 * reply or a write would have been an action. The other nodes depend only on the victim's actions,
 * so they behave the same. They only notice the crash slightly earlier or later, as they would with
 * a different latency.
 *
 * After the plan finishes, each node deletes its unowned data independently, so messages no longer
 * count as actions.
 */
export async function momentsOf(plan: CrashedPlan, victim: string): Promise<readonly Moment[]> {
  const run = await PlannedRun.of(plan, victim);
  const { cluster } = run;
  const acts = watch(cluster, victim);
  run.begin();
  const moments: Moment[] = [];
  await cluster.until(() => {
    const isDone = run.isPlanDone();
    const sent = acts.sent && !isDone;
    const event = run.events();
    if (cluster.find(victim) !== undefined) {
      if (sent) moments.push({ event, left: 'lost' });
      // Other events of the same instant can come before the sync.
      const isInFlight = acts.syncedAtMs >= cluster.scheduler.nowMs();
      if (isInFlight && (sent || acts.wrote)) moments.push({ event, left: 'kept' });
    }
    acts.sent = false;
    acts.wrote = false;
    return isDone && run.isClean();
  }, MOVE_MS);
  return moments;
}

/**
 * Pairs each crash point with each downtime and returns one pair in `every`. An odd `every` covers
 * both downtimes, and `every` consecutive values of `TEST_SEED` cover all pairs.
 */
export async function crashesOf(
  plan: CrashedPlan,
  victim: string,
  every: number,
): Promise<readonly Crash[]> {
  const moments = await momentsOf(plan, victim);
  const all = moments.flatMap((one) => AWAY_MS.map((awayMs) => ({ ...one, victim, awayMs })));
  return all.filter((_, i) => i % every === (Math.floor(every / 2) + TEST_SEED - 1) % every);
}

/** Starts recording the victim's actions. */
function watch(cluster: ChangingCluster, victim: string): Acts {
  // The first crash point comes before any action.
  const acts: Acts = { sent: true, wrote: false, syncedAtMs: 0 };
  const { diskDelayMs, network, scheduler } = cluster;
  const { latencyMs } = network.options;
  network.options = {
    ...network.options,
    // The network calls this once per message.
    latencyMs: (from, to) => {
      if (from === victim) acts.sent = true;
      return latencyMs(from, to);
    },
  };
  cluster.diskDelayMs = (machine, step) => {
    const delayMs = diskDelayMs(machine, step);
    if (machine === victim && step !== 'read' && step !== 'probe') {
      acts.wrote = true;
      acts.syncedAtMs = scheduler.nowMs() + delayMs;
    }
    return delayMs;
  };
  return acts;
}
