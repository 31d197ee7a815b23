import { ClientCommand } from '../../cli/client-command.js';
import { FILTER_FLAGS, filteredStatus } from '../../cli/node/node-filter.js';
import { renderNodeList } from '../../cli/node/render-node-list.js';
import { nodeListFacts } from '../../cli/output/results.js';

/** Lists the cluster's members. */
export default class NodeList extends ClientCommand {
  static override readonly summary = 'list the nodes in the cluster';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -o wide',
    '<%= config.bin %> <%= command.id %> --host db7',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = FILTER_FLAGS;

  async run(): Promise<void> {
    const { flags } = await this.parse(NodeList);
    const query = { complete: this.wantsJson };
    const view = filteredStatus(
      await this.withClient(flags, (client) => client.status(query)),
      flags,
    );
    await this.print({ ...nodeListFacts(view), text: (options) => renderNodeList(view, options) });
  }
}
