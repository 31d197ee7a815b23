import { ClientCommand } from '../../cli/client-command.js';
import { missingExit } from '../../cli/each-node.js';
import { type OutcomeWording, renderOutcomes } from '../../cli/storage/render-storage-jobs.js';
import {
  NODE_FLAG,
  PARALLEL_FLAG,
  runStorageJob,
  storageFacts,
} from '../../cli/storage/storage-calls.js';
import { failedExit } from '../../cli/storage/storage-verdict.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';

/** Flushes in-memory data to tables. */
export default class StorageFlush extends ClientCommand {
  static override readonly summary = 'flush in-memory data to tables on disk';

  static override readonly description = `Flushing makes the next start faster and the reported sizes exact. It is not needed for durability: acknowledged writes are already in the log.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n2',
  ];

  static override readonly flags = { ...NODE_FLAG, ...PARALLEL_FLAG };

  async run(): Promise<void> {
    const { flags } = await this.parse(StorageFlush);
    const found = await runStorageJob(this, flags, {
      kind: 'flush',
      range: undefined,
      onInterrupt: (nodes, count) => `${nodes} ${count === 1 ? 'continues' : 'continue'} flushing`,
    });
    await this.print({
      ...storageFacts(found, { jobs: found.responses }),
      exit: failedExit(found.responses) ?? missingExit(found.missing),
      text: (options) => renderOutcomes(found.responses, options, WORDING),
    });
  }
}

const WORDING: OutcomeWording = {
  isGood: ({ state }) => state === 'done',
  lines: ({ node, state, tookMs, afterBytes, reason }) => [
    state === 'done'
      ? `${node} flushed in ${formatDuration(tookMs)}; ${formatSize(afterBytes)} in tables`
      : `${node} ${state}${reason && `: ${reason}`}`,
  ],
  summary: (jobs) => {
    const bytes = jobs.reduce((sum, { afterBytes }) => sum + afterBytes, 0);
    return `${countOf(jobs.length, 'node')} flushed; ${formatSize(bytes)} in tables`;
  },
};
