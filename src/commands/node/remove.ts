import { ClientCommand } from '../../cli/client-command.js';
import { HOST_FLAG, nodeArg, targetOf } from '../../cli/node/node-target.js';
import { changeNode } from '../../cli/rebalance/change-node.js';
import { FORGET_FLAG, FORGET_TEXT, NODE_CHANGE_FLAGS } from '../../cli/rebalance/topology-flags.js';

/** Takes a dead node out of the ring. */
export default class NodeRemove extends ClientCommand {
  static override readonly summary = 'remove a dead node and rebuild its replicas elsewhere';

  static override readonly description = `Streams the node's ranges from their remaining owners. The command is refused if the node is alive; use \`kv node decommission\` instead. With --host, all nodes of a dead machine are removed in one plan.

The removal interrupts a running plan, which resumes afterwards and keeps the data that it has moved.

If too many owners of a range are dead, the range cannot be streamed and the plan would wait forever. As a last resort, \`--forget\` proceeds without them. Data stored only on those nodes is lost, and you must confirm with the cluster name. Forget all permanently dead nodes in one plan (\`--stage\`, then \`kv cluster commit\`).

Once data moves, that plan cannot be cancelled and the forgotten nodes can never start again. If a further node dies during a plan, \`--forget\` without \`--stage\` lets the running plan finish without it.

A removed node can never rejoin: its peers reject it. To give its ranges to a new node, see \`kv node replace\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4 --dry-run',
    '<%= config.bin %> <%= command.id %> n4',
    '<%= config.bin %> <%= command.id %> --host m3 --confirm m3',
    '<%= config.bin %> <%= command.id %> n4 --forget --confirm CLUSTER',
  ];

  static override readonly args = nodeArg('name of the dead node');

  static override readonly flags = {
    ...HOST_FLAG,
    ...NODE_CHANGE_FLAGS,
    ...FORGET_FLAG,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeRemove);
    const target = targetOf(args.node, flags.host);
    await changeNode(this, flags, {
      change: { action: flags.forget ? 'forget' : 'remove', ...target },
      what: (subject) =>
        flags.forget
          ? `This forgets ${subject}: data stored only on it${FORGET_TEXT}`
          : `This permanently removes ${subject}: data stored only on it will be lost.`,
    });
  }
}
