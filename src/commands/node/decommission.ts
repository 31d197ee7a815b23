import { Args } from '@oclif/core';
import { NodeChangeCommand } from '../../cli/node-change-command.js';
import { NODE_CHANGE_FLAGS } from '../../cli/topology-flags.js';

/** Retires a live node. */
export default class NodeDecommission extends NodeChangeCommand {
  static override readonly summary = 'retire a node and move its data to the others';

  static override readonly description = `Shows what would move, asks you to type the node's name, then starts the plan. The node serves requests until the plan finishes. It then exits, and you can delete its data directory.

Ctrl-C detaches; the plan continues. For a dead node, use \`kv node remove\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n5 --dry-run',
    '<%= config.bin %> <%= command.id %> n5',
    '<%= config.bin %> <%= command.id %> n5 --confirm n5 --detach',
  ];

  static override readonly args = {
    node: Args.string({ description: 'node name', ignoreStdin: true, required: true }),
  };

  static override readonly flags = NODE_CHANGE_FLAGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeDecommission);
    const { node } = args;
    await this.changeNode(flags, {
      change: { action: 'leave', node },
      node,
      what: `${node} will move all its data to other nodes and leave. It cannot rejoin as the same node.`,
    });
  }
}
