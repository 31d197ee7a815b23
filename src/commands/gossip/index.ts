import { ClientCommand } from '../../cli/client-command.js';
import { renderGossip } from '../../cli/cluster/render-gossip.js';
import { gossipFacts } from '../../cli/output/results.js';

/** Shows a node's gossip state. */
export default class Gossip extends ClientCommand {
  static override readonly summary = "show a node's view of its peers and how many agree";

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -e 127.0.0.1:7402 -o wide',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(Gossip);
    const view = await this.withClient(flags, (client) => client.gossip());
    await this.print({ ...gossipFacts(view), text: (options) => renderGossip(view, options) });
  }
}
