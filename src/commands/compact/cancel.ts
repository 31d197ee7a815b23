import { ClientCommand } from '../../cli/client-command.js';
import { missingExit } from '../../cli/each-node.js';
import { NODE_FLAG, queryStorage, storageFacts } from '../../cli/storage/storage-calls.js';
import type { StorageJobView } from '../../core/views/storage-views.js';

/** Stops running compactions. */
export default class CompactCancel extends ClientCommand {
  static override readonly summary =
    'stop compactions after the current part, keeping finished work';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n2',
  ];

  static override readonly flags = NODE_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(CompactCancel);
    const found = await queryStorage(this, flags, async ({ endpoint }, client) => {
      const call = (action: 'status' | 'stop'): Promise<StorageJobView> =>
        client.askNode(endpoint, (node, ms) =>
          node.storageJob({ kind: 'compact', action, range: undefined }, ms),
        );
      const before = await call('status');
      if (before.state !== 'running') return { job: before, isStopping: false };
      return { job: await call('stop'), isStopping: true };
    });
    const stopping = found.responses.flatMap(({ job, isStopping }) => (isStopping ? [job] : []));
    await this.print({
      ...storageFacts(found, { stopped: stopping }),
      exit: missingExit(found.missing),
      text: () =>
        stopping.length === 0
          ? 'no compaction is running\n'
          : stopping
              .map(
                (job) => `${job.node} is stopping: ${job.doneParts} of ${job.parts} parts done\n`,
              )
              .join(''),
    });
  }
}
