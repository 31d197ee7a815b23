import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { HOST_FLAG, hostText, namesOnHost, nodeArg, targetOf } from '../../cli/node/node-target.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import type { RenderOptions } from '../../cli/output/render-options.js';
import { cleanText } from '../../cli/output/show-key.js';
import { changeTopology, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { stopWarnings } from '../../cli/restart/stop-safety.js';
import { badUsage } from '../../core/errors.js';

const STATES = ['on', 'off'];

/** Turns a node's maintenance mode on or off. */
export default class NodeMaintenance extends ClientCommand {
  static override readonly summary = 'turn maintenance mode on or off for a node or a machine';

  static override readonly description = `A node in maintenance accepts no clients, even after a restart. Its downtime raises no alarm: the status shows KV_NODE_MAINTENANCE instead of KV_NODE_DOWN. It serves as a replica while it is up, and catches up on missed writes as usual. The mode persists until you set it to \`off\`.

The command is refused (exit 6) if any range needs the node for the quorum of a default level. With --host, it checks the machine's nodes together. Like \`kv node safe-to-stop\`, it does not count on a node that is down, not ready, full, recovering, in maintenance or being restarted. --checks skip overrides this. If that command would refuse for another reason, this one warns.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2 on',
    '<%= config.bin %> <%= command.id %> n2 off',
    '<%= config.bin %> <%= command.id %> --host m3 on',
  ];

  static override readonly args = {
    ...nodeArg('node name'),
    state: Args.string({
      description: 'maintenance mode',
      ignoreStdin: true,
      options: STATES,
    }),
  };

  static override readonly flags = {
    ...HOST_FLAG,
    checks: Flags.option({
      helpGroup: 'SAFETY',
      summary: 'strict requires every range to keep a quorum without the node',
      default: 'strict' as const,
      options: ['strict', 'skip'] as const,
    })(),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeMaintenance);
    // Without a node name, the parser takes the state for one.
    const isShifted = args.state === undefined && STATES.includes(args.node ?? '');
    const [node, state] = isShifted ? [undefined, args.node] : [args.node, args.state];
    if (state === undefined)
      throw badUsage('missing STATE: give on or off', {
        hints: ['kv help node maintenance'],
      });
    const target = targetOf(node, flags.host);
    const on = state === 'on';
    const { view, nodes, warnings } = await withPlan(this, flags, async (session) => {
      const { client, described } = session;
      const names = 'host' in target ? namesOnHost(described, target.host) : [target.node];
      const change = { action: on ? 'maintain' : 'serve', ...target } as const;
      const changed = await changeTopology(session, change, { checks: flags.checks });
      return { nodes: names, view: changed, warnings: on ? await stopWarnings(client, names) : [] };
    });
    const [subject, words] =
      'host' in target
        ? [hostText(target.host, nodes), `--host ${cleanText(target.host)}`]
        : [cleanText(target.node), cleanText(target.node)];
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { ...target, ...('host' in target && { nodes }), maintenance: on, epoch: view.epoch },
      warnings,
      text: (options) => (this.quiet ? '' : textOf({ subject, words }, on, options)),
    });
  }
}

/** `words` are the arguments that select the subject. */
function textOf(
  { subject, words }: { readonly subject: string; readonly words: string },
  on: boolean,
  options: RenderOptions,
): string {
  return on
    ? document([
        `${subject} is in maintenance: it accepts no clients, and downtime raises no alarm.`,
        'Turn maintenance off when the node is up and healthy again.',
        ...adviceLines([`kv node maintenance ${words} off`], options),
      ])
    : `${subject} is out of maintenance: it accepts clients, and downtime raises an alarm.\n`;
}
