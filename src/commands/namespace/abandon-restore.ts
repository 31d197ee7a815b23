import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { cleanText } from '../../cli/output/show-key.js';
import { abandonRestore } from '../../cli/restore/abandon-restore.js';
import { badUsage } from '../../core/errors.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';

/** Makes the cluster forget an unfinished restore. */
export default class NamespaceAbandonRestore extends ClientCommand {
  /** An older form of `kv job cancel`. */
  static override readonly hidden = true;

  static override readonly summary = 'give up the unfinished restore of a namespace';

  static override readonly description = `The keys that were restored stay, and the others remain missing. The alert ends, and the namespace purges tombstones again, though expired values only after the grace period. A restore that is running stops, as with \`kv job cancel\`.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> orders'];

  static override readonly args = {
    name: Args.string({ description: 'namespace name', ignoreStdin: true, required: true }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceAbandonRestore);
    const { cluster, namespace, backup } = await this.withClient(flags, async (client) => {
      const view = await client.namespaces();
      const found = namespaceNamed(view.namespaces, args.name);
      const unfinished = await abandonRestore(client, [found], view.epoch);
      if (unfinished === undefined)
        throw badUsage(`namespace ${found.name} has no unfinished restore`, {
          hints: ['kv namespace list'],
        });
      return { cluster: view.cluster, namespace: found.name, backup: unfinished.backup };
    });
    const text = cleanText(`abandoned the restore of ${namespace} from backup ${backup}`);
    await this.print({
      cluster,
      result: { done: 'abandoned', namespace, backup },
      text: () => (this.quiet ? '' : `${text}\n`),
    });
  }
}
