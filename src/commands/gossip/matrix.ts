import { ClientCommand } from '../../cli/client-command.js';
import { renderGossipMatrix } from '../../cli/cluster/render-gossip.js';
import { gossipMatrixFacts } from '../../cli/output/results.js';

/** Shows the liveness matrix. */
export default class GossipMatrix extends ClientCommand {
  static override readonly summary = 'show how each node sees every other node';

  static override readonly description = `A cell shows ! if the node of its row cannot dial the node of its column, and the lines below say why.

In a large cluster, nodes with the same view are grouped, and only the differences are listed.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(GossipMatrix);
    const view = await this.withClient(flags, (client) => client.gossip());
    await this.print({
      ...gossipMatrixFacts(view),
      text: (options) => renderGossipMatrix(view, options),
    });
  }
}
