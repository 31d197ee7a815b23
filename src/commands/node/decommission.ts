import { ClientCommand } from '../../cli/client-command.js';
import { HOST_FLAG, nodeArg, targetOf } from '../../cli/node/node-target.js';
import { changeNode } from '../../cli/rebalance/change-node.js';
import { NODE_CHANGE_FLAGS } from '../../cli/rebalance/topology-flags.js';

/** Retires a live node. */
export default class NodeDecommission extends ClientCommand {
  static override readonly summary = 'retire a node and move its data to the others';

  static override readonly description = `Shows what would move, asks you to type the node's name, then starts the plan. The node serves requests until the plan finishes. It then exits, and you can delete its data directory.

With --host, all nodes of a machine leave in one plan, and you confirm with the host name.

Ctrl-C detaches; the plan continues. For a dead node, use \`kv node remove\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n5 --dry-run',
    '<%= config.bin %> <%= command.id %> n5',
    '<%= config.bin %> <%= command.id %> n5 --confirm n5 --detach',
    '<%= config.bin %> <%= command.id %> --host m3 --confirm m3',
  ];

  static override readonly args = nodeArg('node name');

  static override readonly flags = { ...HOST_FLAG, ...NODE_CHANGE_FLAGS };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeDecommission);
    await changeNode(this, flags, {
      change: { action: 'leave', ...targetOf(args.node, flags.host) },
      what: (subject) =>
        `${subject} will move all its data to other nodes and leave. It cannot rejoin as the same node.`,
    });
  }
}
