import { Args, Flags } from '@oclif/core';
import { DECISION_FLAGS } from '../../cli/dc/decision-flags.js';
import { NodeChangeCommand } from '../../cli/rebalance/node-change-command.js';
import { NODE_CHANGE_FLAGS } from '../../cli/rebalance/topology-flags.js';

/** Replaces a dead node. */
export default class NodeReplace extends NodeChangeCommand {
  static override readonly summary = 'replace a dead node with a new one';

  static override readonly description = `First start the new node with --join, so that it is waiting to join. It takes over exactly the dead node's ranges and streams them from their other owners.

To replace a node that has lost its volume in place, start it with the same name, an empty directory and --join, and give that name twice. It keeps its address and certificate. The old member is shown as NAME.old until the plan ends.

One node then receives all the data. Where many nodes remain, \`kv node remove\` restores the replicas much sooner, and the checks say so. Either command interrupts a running plan, which resumes afterwards.

The dead node can never rejoin: its peers reject it.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4 --with n6 --dry-run',
    '<%= config.bin %> <%= command.id %> n4 --with n6',
    '<%= config.bin %> <%= command.id %> n2 --with n2',
  ];

  static override readonly args = {
    node: Args.string({
      description: 'name of the dead node',
      ignoreStdin: true,
      required: true,
    }),
  };

  static override readonly flags = {
    with: Flags.string({
      helpValue: 'NEW',
      summary: 'name of the node that is waiting to join; may be the same name',
      required: true,
    }),
    ...NODE_CHANGE_FLAGS,
    ...DECISION_FLAGS,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeReplace);
    const { node } = args;
    const by = flags.with;
    await this.changeNode(flags, {
      change: { action: 'replace', node, by },
      what: () =>
        `${by === node ? 'The new ' : ''}${by} will permanently replace ${by === node ? 'the old one' : node}: data stored only ${by === node ? 'there' : `on ${node}`} will be lost.`,
    });
  }
}
