import { ClientCommand } from '../../cli/client-command.js';
import { renderTombstones } from '../../cli/storage/render-tombstones.js';
import { NODE_FLAG, queryStorage, storageFacts } from '../../cli/storage/storage-calls.js';

/** Shows the tombstones on each node. */
export default class StorageTombstones extends ClientCommand {
  static override readonly summary = 'show tombstone counts and what delays their purge';

  static override readonly description = `A delete or an expiry leaves a tombstone. Nodes purge it once a repair with all owners of the range has confirmed that they have it: a delete after its grace period, and an expired value after the hint window.

EXPIRED counts the tombstones that expired values left; the others are deletes. SPACE is what all of them take on disk. OLDEST is the oldest that a short search found.

WATERMARK AGE is the age of the lowest purge watermark of any range: no newer tombstone has been purged. UNSET is the share of slots that have no watermark yet.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n2',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = NODE_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(StorageTombstones);
    const found = await queryStorage(this, flags, ({ endpoint }, client) =>
      client.askNode(endpoint, (node, ms) => node.tombstones(ms)),
    );
    await this.print({
      ...storageFacts(found, { nodes: found.responses }),
      text: (options) => renderTombstones(found.responses, options),
    });
  }
}
