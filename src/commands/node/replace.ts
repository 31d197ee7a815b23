import { Args, Flags } from '@oclif/core';
import { DECISION_FLAGS } from '../../cli/dc/decision-flags.js';
import { NodeChangeCommand } from '../../cli/rebalance/node-change-command.js';
import { NODE_CHANGE_FLAGS } from '../../cli/rebalance/topology-flags.js';

/** Replaces a dead node. */
export default class NodeReplace extends NodeChangeCommand {
  static override readonly summary = 'replace a dead node with a new one';

  static override readonly description = `First start the new node with --join, so that it is waiting to join. It takes over exactly the dead node's ranges and streams them from their other owners.

One node then receives all the data. Where many nodes remain, \`kv node remove\` restores the replicas much sooner, and the checks say so. Either command interrupts a running plan, which resumes afterwards.

The dead node can never rejoin: its peers reject it.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4 --with n6 --dry-run',
    '<%= config.bin %> <%= command.id %> n4 --with n6',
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
      summary: 'name of the node that is waiting to join',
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
        `${by} will permanently replace ${node}: data stored only on ${node} will be lost.`,
    });
  }
}
