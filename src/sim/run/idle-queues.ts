import type { Findings } from './findings.js';
import type { World } from './world.js';

/** Time allowed for all requests to finish and all queues to empty once the workload stops. */
const IDLE_MS = 10_000;
const QUEUES = ['kv_node_queue_bytes', 'kv_store_queue_bytes'] as const;

/**
 * Checks that all queues empty after the last operation. No simulated load reaches the queue
 * bounds, so a leaked request or byte budget would otherwise go unnoticed.
 */
export async function checkIdle(world: World, findings: Findings): Promise<void> {
  if (await world.cluster.scheduler.reached(() => busyQueues(world).length === 0, IDLE_MS)) return;
  for (const queue of busyQueues(world))
    findings.add('queue-over-bound', `${queue} bytes after ${IDLE_MS} ms without requests`);
}

function busyQueues({ cluster }: World): readonly string[] {
  return cluster.running().flatMap(({ machine, metrics }) =>
    QUEUES.flatMap((name) => {
      const bytes = metrics.value(name);
      return bytes === 0 ? [] : [`${name} of ${machine.name} is ${bytes}`];
    }),
  );
}
