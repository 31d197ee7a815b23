import { Supervisor } from '../../../src/sim/run/supervisor.js';
import { Timeline } from '../../../src/sim/run/timeline.js';
import type { World } from '../../../src/sim/run/world.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { watchClocks } from '../../../src/sim/workload/clock-watch.js';

/** Lets a checker or an operator of the simulator work on a scripted cluster, with these clients. */
export function worldOf(cluster: SimCluster, names: readonly string[] = []): World {
  const clients = new Map(names.map((name) => [name, cluster.client(name).process]));
  return {
    cluster,
    clients,
    supervisor: new Supervisor(cluster),
    clocks: watchClocks(cluster, clients),
    timeline: new Timeline(() => cluster.scheduler.nowMs()),
  };
}
