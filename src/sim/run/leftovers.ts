import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { ownersOfData } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

/** Time allowed for nodes to remove unowned data once the ring is stable. */
const CLEAR_MS = 120_000;
/** Polling interval. Scanning all disks costs more than simulating the nodes in between. */
const POLL_MS = 2_000;

/** Checks at the end of a run that no node holds a record that it does not own. */
export async function checkLeftovers({ cluster }: World, findings: Findings): Promise<void> {
  for (let waitedMs = 0; waitedMs < CLEAR_MS; waitedMs += POLL_MS) {
    if (cluster.running().every((run) => leftoverOn(run) === undefined)) return;
    await cluster.scheduler.advance(POLL_MS);
  }
  for (const run of cluster.running()) {
    const key = leftoverOn(run);
    if (key !== undefined)
      findings.add('left-over', `${run.machine.name} still holds ${key}, which it does not own`, {
        key,
      });
  }

  function leftoverOn({ machine }: NodeRun): string | undefined {
    const found = machine.disk
      .keys(SHARD_FOLDER, DATA_KEYS)
      .find((dataKey) => ownersOfData(cluster, dataKey)?.includes(machine.name) === false);
    return found && utf8Decode(decodeDataKey(found).key);
  }
}
