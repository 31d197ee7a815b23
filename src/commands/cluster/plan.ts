import { ClientCommand } from '../../cli/client-command.js';
import { renderPlan } from '../../cli/render/plan.js';
import { topologyResult } from '../../cli/topology-command.js';
import { CHECKS_FLAG } from '../../cli/topology-flags.js';
import { blockersOf } from '../../core/topology/plan-blockers.js';
import { planCommands, stagedCommands } from '../../core/views/plan-words.js';
import type { PlanChecks, TopologyView } from '../../core/views/topology-views.js';

/** What is to change of the ring, or changes. */
export default class ClusterPlan extends ClientCommand {
  static override readonly summary = 'show what is staged, or the plan that runs: what moves where';

  static override readonly description = `A node that is started with --join, and a change that is asked for with --stage, wait until \`kv cluster commit\` makes one plan of all that is staged.
HOLDS is the share of the keys that a node has a copy of, AFTER the same after the plan, GETS and BYTES what it is given. What the checks say is of this moment.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --checks enabled',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = CHECKS_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterPlan);
    const view = await this.withClient(flags, (client) =>
      client.askAny((node, ms) => node.topology(ms)),
    );
    const frame = { checks: flags.checks, next: nextOf(view, flags.checks) };
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { ready: isReady(view, flags.checks), ...topologyResult(view) },
      text: (look) => renderPlan(view, frame, look),
    });
  }
}

/** Whether a commit would begin what is staged; undefined when nothing waits for one. */
function isReady({ plan, staged, preview }: TopologyView, checks: PlanChecks): boolean | undefined {
  if (plan !== undefined || staged.length === 0) return undefined;
  return blockersOf(preview?.checks ?? [], checks).length === 0;
}

function nextOf({ plan, staged, preview }: TopologyView, checks: PlanChecks): readonly string[] {
  if (plan !== undefined) return planCommands(plan);
  return staged.length > 0
    ? stagedCommands(preview?.checks ?? [], checks)
    : ['kv ring balance', 'kv ring simulate --add 1'];
}
