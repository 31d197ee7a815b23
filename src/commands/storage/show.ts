import { ClientCommand } from '../../cli/client-command.js';
import { renderStorage } from '../../cli/storage/render-storage.js';
import { NODE_FLAG, queryStorage, storageFacts } from '../../cli/storage/storage-calls.js';

/** Shows each node's storage statistics. */
export default class StorageShow extends ClientCommand {
  static override readonly summary = "show each node's storage: log, tables, disk and scrub";

  static override readonly description = `LOG holds the values. TABLES holds their locations and a copy of small values.
GARBAGE is the share of the log that was overwritten or deleted. It is reclaimed automatically once it reaches 25% and at least 96 MiB.
TO FREE is the space of unowned ranges and dropped namespaces, while cleanups are giving it back. It is in neither LOAD nor GARBAGE.
W AMP is write amplification: bytes written to disk per byte put.
DELETES is the share of the records that are tombstones, which deletes and expired values leave. A line below the table gives their space.
SCRUB is the progress of the background check for corrupt records.

With --node or -o wide, the output also details the log and table levels.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n2',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = NODE_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(StorageShow);
    const found = await queryStorage(this, flags, ({ endpoint }, client) =>
      client.askNode(endpoint, (node, ms) => node.storage(ms)),
    );
    await this.print({
      ...storageFacts(found, { nodes: found.responses }),
      text: (options) => renderStorage(found.responses, options, Date.now()),
    });
  }
}
