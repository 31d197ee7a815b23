import { ClientCommand } from '../../cli/client-command.js';
import { dcViews, renderDcs } from '../../cli/dc/dc-list.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';

/** Lists the cluster's data centres. */
export default class DcList extends ClientCommand {
  static override readonly summary = 'list data centres, and what depends on the link between them';

  static override readonly description = `NAMESPACES counts those with replicas in the data centre, and HOME OF lists the serial ones that it decides. NEEDS THE LINK FOR lists those whose default level depends on another data centre, always or once a local replica is down.

An empty data centre has no nodes, but a namespace still names it. \`kv dc retire\` clears that.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(DcList);
    const [{ cluster, viewedFrom, nodes }, { epoch, namespaces }] = await this.withClient(
      flags,
      (client) =>
        Promise.all([
          client.status({ complete: false }),
          client.askAny((node, ms) => node.namespaces(ms)),
        ]),
    );
    const dcs = dcViews(nodes, userNamespaces(namespaces));
    await this.print({
      cluster,
      viewedFrom,
      result: { epoch, dcs },
      text: (options) => renderDcs(dcs, options),
    });
  }
}
