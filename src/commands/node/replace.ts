import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { DECISION_FLAGS } from '../../cli/dc/decision-flags.js';
import { changeNode } from '../../cli/rebalance/change-node.js';
import { FORGET_FLAG, FORGET_TEXT, NODE_CHANGE_FLAGS } from '../../cli/rebalance/topology-flags.js';

/** Replaces a dead node. */
export default class NodeReplace extends ClientCommand {
  static override readonly summary = 'replace a dead node with a new one';

  static override readonly description = `First start the new node with --join, so that it is waiting to join. It takes over exactly the dead node's ranges and streams them from their other owners.

To replace a node that has lost its volume in place, start it with the same name, an empty directory and --join, and give that name twice. It keeps its address and certificate. The old member is shown as NAME.old until the plan ends.

One node then receives all the data. Where many nodes remain, \`kv node remove\` restores the replicas much sooner, and the checks say so. Either command interrupts a running plan, which resumes afterwards.

If too few intact owners of a range are left to stream from, the checks refuse. As a last resort, \`--forget\` proceeds with the owners that remain, as it does for \`kv node remove\`. Data stored only on lost nodes is given up, and you must confirm with the cluster name. For several nodes, add \`--stage\` to each command, then run \`kv cluster commit\`.

The dead node can never rejoin: its peers reject it.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4 --with n6 --dry-run',
    '<%= config.bin %> <%= command.id %> n4 --with n6',
    '<%= config.bin %> <%= command.id %> n2 --with n2',
    '<%= config.bin %> <%= command.id %> n2 --with n2 --forget --stage --confirm CLUSTER',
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
    ...FORGET_FLAG,
    ...DECISION_FLAGS,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeReplace);
    const { node } = args;
    const by = flags.with;
    const [fresh, old, there] =
      by === node ? [`The new ${by}`, 'the old one', 'there'] : [by, node, `on ${node}`];
    await changeNode(this, flags, {
      change: { action: 'replace', node, by, ...(flags.forget && { isForgotten: true }) },
      what: () =>
        `${fresh} will permanently replace ${old}: data stored only ${there}${flags.forget ? FORGET_TEXT : ' will be lost.'}`,
    });
  }
}
