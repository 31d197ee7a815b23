import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { DECISION_FLAGS } from '../../cli/dc/decision-flags.js';
import { HOST_FLAG, nodeArg, targetOf } from '../../cli/node/node-target.js';
import { cleanText } from '../../cli/output/show-key.js';
import { changeNode } from '../../cli/rebalance/change-node.js';
import { FORGET_FLAG, FORGET_TEXT, NODE_CHANGE_FLAGS } from '../../cli/rebalance/topology-flags.js';
import { badUsage } from '../../core/errors.js';

/** Replaces a dead node or machine. */
export default class NodeReplace extends ClientCommand {
  static override readonly summary = 'replace a dead node or machine with a new one';

  static override readonly description = `First start the new node with --join, so that it is waiting to join. It takes over exactly the dead node's ranges and streams them from their other owners.

For a machine with several nodes, start as many on the new machine, and pass --host and --with-host. They replace the dead ones in one plan, paired in the order of their names.

To replace a node that has lost its volume in place, start it with the same name, an empty directory and --join, and give that name twice. It keeps its address and certificate. The old member is shown as NAME.old until the plan ends.

One node then receives all the data. Where many nodes remain, \`kv node remove\` restores the replicas much sooner, and the checks say so. Either command interrupts a running plan, which resumes afterwards.

If too few intact owners of a range are left to stream from, the checks refuse. As a last resort, \`--forget\` proceeds with the owners that remain, as it does for \`kv node remove\`. Data stored only on lost nodes is given up, and you must confirm with the cluster name. For several nodes, add \`--stage\` to each command, then run \`kv cluster commit\`.

The dead node can never rejoin: its peers reject it.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4 --with n6 --dry-run',
    '<%= config.bin %> <%= command.id %> n4 --with n6',
    '<%= config.bin %> <%= command.id %> --host m3 --with-host m5 --confirm m3',
    '<%= config.bin %> <%= command.id %> n2 --with n2',
    '<%= config.bin %> <%= command.id %> n2 --with n2 --forget --stage --confirm CLUSTER',
  ];

  static override readonly args = nodeArg('name of the dead node');

  static override readonly flags = {
    with: Flags.string({
      helpValue: 'NEW',
      summary: 'name of the node that is waiting to join; may be the same name',
    }),
    ...HOST_FLAG,
    'with-host': Flags.string({
      helpValue: 'NEW',
      summary: 'with --host: the machine whose nodes are waiting to join; may be the same name',
    }),
    ...NODE_CHANGE_FLAGS,
    ...FORGET_FLAG,
    ...DECISION_FLAGS,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeReplace);
    const target = targetOf(args.node, flags.host);
    const [by, other] =
      'host' in target ? [flags['with-host'], flags.with] : [flags.with, flags['with-host']];
    if (by === undefined || other !== undefined)
      throw badUsage('give either NODE --with NEW, or --host NAME --with-host NEW');
    const forgets = flags.forget && { isForgotten: true };
    const loss = flags.forget ? FORGET_TEXT : ' will be lost.';
    if ('host' in target) {
      await changeNode(this, flags, {
        change: { action: 'replace-host', host: target.host, by, ...forgets },
        what: (old) =>
          `The new nodes on ${cleanText(by)} will permanently replace ${old}: data stored only there${loss}`,
      });
      return;
    }
    const { node } = target;
    const [fresh, old, there] =
      by === node ? [`The new ${by}`, 'the old one', 'there'] : [by, node, `on ${node}`];
    await changeNode(this, flags, {
      change: { action: 'replace', node, by, ...forgets },
      what: () => `${fresh} will permanently replace ${old}: data stored only ${there}${loss}`,
    });
  }
}
