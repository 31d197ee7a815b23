import { ClientCommand } from '../../cli/client-command.js';
import { renderJobs } from '../../cli/storage/render-storage-jobs.js';
import {
  NODE_FLAG,
  queryStorage,
  storageFacts,
  withProgress,
} from '../../cli/storage/storage-calls.js';

/** Shows compaction progress. */
export default class CompactStatus extends ClientCommand {
  /** An older form of `kv job list`. */
  static override readonly hidden = true;

  static override readonly summary = "show the status of each node's latest compaction";

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = NODE_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(CompactStatus);
    const request = { kind: 'compact', action: 'status', range: undefined } as const;
    const found = await queryStorage(this, flags, ({ endpoint }, client) =>
      client.askNode(endpoint, (node, ms) => node.storageJob(request, ms)),
    );
    const isNone = found.responses.every(({ state }) => state === 'none');
    await this.print({
      ...storageFacts(found, { jobs: found.responses.map(withProgress) }),
      text: (options) =>
        isNone
          ? 'no compaction has been requested since these nodes started\n'
          : renderJobs(found.responses, options),
    });
  }
}
