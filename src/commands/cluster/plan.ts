import { ClientCommand } from '../../cli/client-command.js';
import { renderPlan } from '../../cli/rebalance/render-plan.js';
import { topologyResult } from '../../cli/rebalance/plan-workflow.js';
import { CHECKS_FLAG } from '../../cli/rebalance/topology-flags.js';
import { blockersOf } from '../../core/rebalance/plan-blockers.js';
import { planCommands, stagedCommands } from '../../wording/plan-text.js';
import { replaceAdvice } from '../../wording/replace-advice.js';
import type { PlanChecks, TopologyView } from '../../core/rebalance/topology-views.js';

/** Shows staged or running ring changes. */
export default class ClusterPlan extends ClientCommand {
  static override readonly summary = 'show the staged or running plan and the data it moves';

  static override readonly description = `Nodes started with --join and changes made with --stage wait until \`kv cluster commit\` starts them as one plan.

HOLDS is the share of keys that a node stores now, and AFTER is its share after the plan. GETS and BYTES show how much it receives. The checks reflect the current state of the cluster.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --checks enabled',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = CHECKS_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterPlan);
    const [view, { nodes }] = await this.withClient(flags, (client) =>
      Promise.all([client.askAny((node, ms) => node.topology(ms)), client.describe()]),
    );
    const replace = view.plan ? undefined : replaceAdvice(nodes, view.staged)?.command;
    const frame = { checks: flags.checks, next: replace ? [replace] : nextOf(view, flags.checks) };
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { ready: isReady(view, flags.checks), ...topologyResult(view) },
      text: (options) => renderPlan(view, frame, options),
    });
  }
}

/** Whether the staged changes pass the checks. Undefined if there is nothing to commit. */
function isReady({ plan, staged, preview }: TopologyView, checks: PlanChecks): boolean | undefined {
  if (plan !== undefined || staged.length === 0) return undefined;
  return blockersOf(preview?.checks ?? [], checks).length === 0;
}

function nextOf({ plan, staged, preview }: TopologyView, checks: PlanChecks): readonly string[] {
  if (plan !== undefined) return planCommands(plan);
  return staged.length > 0
    ? stagedCommands(preview?.checks ?? [], checks, staged)
    : ['kv ring balance', 'kv ring simulate --add 1'];
}
