import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { carryOut, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, stageFlag, YES_FLAG } from '../../cli/rebalance/topology-flags.js';
import { fetchRing } from '../../cli/ring/fetch-ring.js';
import { rebalanceOf } from '../../cli/ring/rebalance-view.js';
import { ringSnapshot } from '../../cli/ring/ring-snapshot.js';
import { changesText } from '../../cli/rebalance/plan-text.js';
import { COMMIT_OR_DISCARD, STAGED_HINTS } from '../../core/rebalance/staged-refusal.js';
import { badUsage, KvError } from '../../core/errors.js';
import { formatShare } from '../../stdx/figures.js';

/** Default tolerance, in percent above the rack mean. */
const DEFAULT_PERCENT = 5;
const MAX_PERCENT = 100;

/** Evens out ownership by moving vnodes. */
export default class ClusterRebalance extends ClientCommand {
  static override readonly summary = 'move vnodes to even out ownership';

  static override readonly description = `Adding and removing nodes can leave the ring uneven (see \`kv ring balance\`). This command reassigns as few vnodes as needed from the most loaded to the least loaded nodes in each rack. Tokens keep their positions, so little data moves. It does not even out racks of different sizes.

The command shows the plan, asks for confirmation, then starts and watches it. Ctrl-C detaches.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --within 2 --yes --detach',
  ];

  static override readonly flags = {
    within: Flags.string({
      helpValue: 'PERCENT',
      summary: `how far a node may exceed its rack's mean, 1 to ${MAX_PERCENT}`,
      default: String(DEFAULT_PERCENT),
    }),
    ...planFlags(),
    ...stageFlag(),
    ...YES_FLAG,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterRebalance);
    const within = percentOf(flags.within);
    await withPlan(this, flags, async (session) => {
      const snapshot = ringSnapshot(await fetchRing(session.client));
      const { pending } = snapshot;
      if (pending !== undefined) {
        const what = changesText(pending.changes);
        const [message, hints] =
          pending.plan === undefined
            ? [`a ring change is staged (${what}): ${COMMIT_OR_DISCARD}`, STAGED_HINTS]
            : [`a ring change is running (${what}): rebalance after it finishes`, ['kv job list']];
        throw new KvError('KV_PLAN_REFUSED', message, { hints });
      }
      const { moves, imbalance } = rebalanceOf(snapshot, 1 + within / 100);
      if (moves.length === 0) {
        await this.print({
          cluster: snapshot.cluster,
          viewedFrom: snapshot.viewedFrom,
          result: { dryRun: flags['dry-run'], moves, imbalance },
          text: () => unmovedText(imbalance, within),
        });
        return;
      }
      await carryOut(session, { change: { action: 'rebalance', moves }, flags });
    });
  }
}

/** @throws KvError KV_USAGE */
function percentOf(text: string): number {
  const percent = Number(text);
  if (text.trim() !== '' && percent >= 1 && percent <= MAX_PERCENT) return percent;
  throw badUsage(`--within takes a percentage from 1 to ${MAX_PERCENT}, not ${text}`, {
    hints: [`--within ${DEFAULT_PERCENT}`],
  });
}

function unmovedText(imbalance: number, within: number): string {
  const over = `${formatShare(imbalance - 1)} above its rack's mean`;
  return imbalance <= 1 + within / 100
    ? `Already balanced: no node is more than ${over}.\n`
    : `No vnode move improves the balance: a node is ${over}.\n`;
}
