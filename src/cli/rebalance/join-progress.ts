import { badUsage, KvError } from '../../core/errors.js';
import { joinCommand, waitingText } from '../../wording/plan-text.js';
import { replaceAdvice } from '../../wording/replace-advice.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, TopologyView } from '../../core/rebalance/topology-views.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { quoted } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';

/**
 * Returns how far the named nodes have joined, or undefined if a commit would admit exactly them.
 * @throws KvError KV_USAGE for an unknown node, KV_PLAN_REFUSED
 */
export function joinProgress(
  names: readonly string[],
  { staged, plan }: TopologyView,
  { nodes }: DescribeView,
): TopologyView['repeats'] {
  const all = joinCommand(staged);
  const present = nodes.filter(({ membership }) => membership !== 'removed');
  const named = present.filter(({ name }) => names.includes(name));
  const unknown = names.find((name) => !named.some((node) => node.name === name));
  if (unknown !== undefined)
    throw badUsage(
      `no node named ${quoted(unknown)} is waiting to join: check the name, or start it with --join first`,
      { hints: [all ?? 'kv help node start'] },
    );
  for (const { name, membership, liveness } of named) {
    if (membership === 'leaving') throw refused(`${name} is leaving the cluster`, 'kv job list');
    if (membership === 'normal' && liveness === 'down')
      throw refused(
        `${name} is already a member, but is down: start it, or replace it if its data is lost`,
        `kv node show ${shellQuote(name)}`,
        'kv help node replace',
      );
  }
  const waiting = named.flatMap(({ name, membership }) => (membership === 'joining' ? name : []));
  if (waiting.length === 0) return 'done';
  if (plan !== undefined) {
    if (waiting.every((name) => plan.changes.some(({ node }) => node === name))) return 'running';
    const job = jobOf(plan);
    throw refused(`plan ${job} is running: wait until it ends`, `kv job watch ${job}`);
  }
  const isOther = ({ kind, node }: PlannedChangeView): boolean =>
    kind !== 'join' || !names.includes(node);
  if (!staged.some(isOther)) return undefined;
  const replace = replaceAdvice(nodes, staged);
  throw refused(
    `${waitingText(staged.filter(isOther))}, and all staged changes start together: include that, as \`kv cluster commit\` does, or first drop it with \`kv cluster discard\``,
    ...(replace === undefined ? [] : [replace.command]),
    all ?? 'kv cluster commit',
    'kv help cluster discard',
  );
}

function refused(message: string, ...hints: string[]): KvError {
  return new KvError('KV_PLAN_REFUSED', message, { hints });
}
