import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { renderNodeDetail } from '../../cli/node/render-node-detail.js';
import { nodeDetailFacts } from '../../cli/output/results.js';

/** Shows one node in detail. */
export default class NodeShow extends ClientCommand {
  static override readonly summary = "show a node's process, ownership and how peers see it";

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4',
    '<%= config.bin %> <%= command.id %> n4 --json',
  ];

  static override readonly args = {
    node: Args.string({ description: 'node name or id', ignoreStdin: true, required: true }),
  };

  protected override readonly describesFirst = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeShow);
    const view = await this.withClient(flags, (client) => client.node(args.node));
    await this.print({
      ...nodeDetailFacts(view),
      text: (options) => renderNodeDetail(view, options),
    });
  }
}
