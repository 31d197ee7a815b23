import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { TaskGroup } from '../../env/task-group.js';
import { descriptorShortages } from '../../host/descriptors.js';
import { descriptorLimit } from '../../host/machine-limits.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../store/api/format.js';
import type { EventLog } from '../readiness/event-log.js';
import { descriptorsFor } from './config/node-sizes.js';

const POLL_MS = 10_000;
/** How often the files are counted, and a warning is repeated. */
const COUNT_MS = 3_600_000;
const SUGGESTED_MIN = 8192;

export interface DescriptorWatchParts {
  readonly tasks: TaskGroup;
  readonly events: Pick<EventLog, 'emit'>;
  readonly dataDir: string;
  readonly members: () => number;
}

/** Warns while the limit on open files is too low for the data, the members or the clients. */
export async function watchDescriptors({
  tasks,
  events,
  dataDir,
  members,
}: DescriptorWatchParts): Promise<void> {
  const limit = descriptorLimit();
  let shortages = 0;
  while (!tasks.isStopping()) {
    const segments = await countFiles(join(dataDir, LOG_FOLDER), '.seg');
    const tables = await countFiles(join(dataDir, SHARD_FOLDER), '.ldb');
    let loggedUrgency = 0;
    for (let ms = 0; ms < COUNT_MS && !tasks.isStopping(); ms += POLL_MS) {
      const load = { segments, tables, members: members() };
      const wanted = descriptorsFor(load, limit);
      const isShort = descriptorShortages() > shortages;
      shortages = descriptorShortages();
      const urgency = isShort ? 2 : Number(wanted > limit);
      if (urgency > loggedUrgency) {
        loggedUrgency = urgency;
        const why = isShort
          ? 'was reached, so connections or reads may have failed'
          : `is too low for its data and cluster (segments: ${segments}, tables: ${tables}, members: ${load.members})`;
        const message = `this node's limit of ${limit} open files ${why}: raise \`ulimit -n\` or LimitNOFILE to ${Math.max(wanted, 2 * limit, SUGGESTED_MIN)}`;
        events.emit({ kind: 'store', severity: 'warn', message });
      }
      await tasks.pause(POLL_MS);
    }
  }
}

/** A folder that cannot be listed counts as empty until the next count. The store reports why. */
async function countFiles(folder: string, ending: string): Promise<number> {
  const names = await readdir(folder).catch(() => []);
  return names.filter((name) => name.endsWith(ending)).length;
}
