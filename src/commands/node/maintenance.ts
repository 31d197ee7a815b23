import { Args, Flags } from '@oclif/core';
import type { Look } from '../../cli/look.js';
import { adviceLines, document } from '../../cli/render/lines.js';
import { cleanText } from '../../cli/show-key.js';
import { TopologyCommand } from '../../cli/topology-command.js';

/** Turns a node's maintenance mode on or off. */
export default class NodeMaintenance extends TopologyCommand {
  static override readonly summary = 'turn maintenance mode on or off for a node';

  static override readonly description = `A node in maintenance accepts no clients, even after a restart. Its downtime raises no alarm: the status shows KV_NODE_MAINTENANCE instead of KV_NODE_DOWN. It serves as a replica while it is up, and catches up on missed writes as usual. The mode persists until you set it to \`off\`.

The command is refused (exit 6) if any range would lose quorum without the node. --checks skip overrides this.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2 on',
    '<%= config.bin %> <%= command.id %> n2 off',
  ];

  static override readonly args = {
    node: Args.string({ description: 'node name', ignoreStdin: true, required: true }),
    state: Args.string({
      description: 'maintenance mode',
      ignoreStdin: true,
      required: true,
      options: ['on', 'off'],
    }),
  };

  static override readonly flags = {
    checks: Flags.option({
      helpGroup: 'SAFETY',
      summary: 'strict requires every range to keep a quorum without the node',
      default: 'strict' as const,
      options: ['strict', 'skip'] as const,
    })(),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeMaintenance);
    const { node } = args;
    const on = args.state === 'on';
    const view = await this.withClient(flags, async (client) =>
      this.change(
        await this.describe(client),
        { action: on ? 'maintain' : 'serve', node },
        { checks: flags.checks },
      ),
    );
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { node, maintenance: on, epoch: view.epoch },
      text: (look) => (this.quiet ? '' : textOf(cleanText(node), on, look)),
    });
  }
}

function textOf(node: string, on: boolean, look: Look): string {
  return on
    ? document([
        `${node} is in maintenance: it accepts no clients, and downtime raises no alarm.`,
        'Turn maintenance off when the node is up and healthy again.',
        ...adviceLines([`kv node maintenance ${node} off`], look),
      ])
    : `${node} is out of maintenance: it accepts clients, and downtime raises an alarm.\n`;
}
