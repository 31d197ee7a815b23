import { ClientCommand } from '../../cli/client-command.js';
import { sizedNamespaces } from '../../cli/namespace/namespace-sizes.js';
import { renderNamespaces } from '../../cli/namespace/render-namespaces.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';

/** Lists the cluster's namespaces. */
export default class NamespaceList extends ClientCommand {
  static override readonly summary = 'list namespaces';

  static override readonly description = `REPLICATION is the requested replica count per data centre, and REPLICAS is the count that the current nodes allow. TTL and CONSISTENCY are the defaults for requests that do not set them.

KEYS and SIZE estimate one copy of the live keys and values; - means that no node has counted them yet. kv scan --count is exact. With -o wide, TOMBSTONES is the disk space of one copy of the tombstones.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(NamespaceList);
    const view = await this.withClient(flags, sizedNamespaces);
    const { cluster, viewedFrom, epoch } = view;
    const namespaces = userNamespaces(view.namespaces);
    await this.print({
      cluster,
      viewedFrom,
      result: { epoch, namespaces },
      text: (options) => renderNamespaces({ ...view, namespaces }, options),
    });
  }
}
