import { ClientCommand } from '../../cli/client-command.js';
import { renderOutcomes } from '../../cli/storage/render-storage-jobs.js';
import {
  NODE_FLAG,
  PARALLEL_FLAG,
  RANGE_FLAG,
  runStorageJob,
  storageFacts,
} from '../../cli/storage/storage-calls.js';
import { isIntact, verdictExit, verdictLines } from '../../cli/storage/storage-verdict.js';
import { countOf } from '../../stdx/wording.js';

/** Checks the hash tree against the records. */
export default class StorageVerify extends ClientCommand {
  static override readonly summary = 'check the hash tree against all stored records';

  static override readonly description = `Repair uses the hash tree to compare replicas. This command rehashes every record at a lower priority than other traffic. Ctrl-C stops it.

Exits with 5 if a hash differs or a record is unreadable. A node whose hashes differ stops serving and rebuilds its index when it restarts.

Exits with 75 if the check is incomplete, because a node did not respond or has not computed all its hashes yet.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n2',
    '<%= config.bin %> <%= command.id %> --range 0x6b210000..0x6b44a000',
  ];

  static override readonly flags = { ...NODE_FLAG, ...RANGE_FLAG, ...PARALLEL_FLAG };

  async run(): Promise<void> {
    const { flags } = await this.parse(StorageVerify);
    const found = await runStorageJob(this, flags, {
      kind: 'verify',
      range: flags.range,
      onInterrupt: (nodes) => `${nodes} will stop verifying within a minute`,
    });
    await this.print({
      ...storageFacts(found, { jobs: found.responses }),
      exit: verdictExit(found),
      text: (options) =>
        renderOutcomes(found.responses, options, {
          lines: verdictLines,
          isGood: isIntact,
          summary: (jobs) => `${countOf(jobs.length, 'node')} intact`,
        }),
    });
  }
}
