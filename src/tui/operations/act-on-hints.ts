import type { NodeView } from '../../core/views/node-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { ActEnd, HintAct } from './act.js';
import { messageOf, withDeadline } from '../effects/deadline.js';
import type { TickSource } from '../source.js';

const ACT_MS = 4000;
const FAILURES_SHOWN = 3;

const DONE: Readonly<Record<HintAct['action'], string>> = {
  replay: 'queued for replay',
  pause: 'paused',
  resume: 'resumed',
};

/**
 * Sends a hint command to every reporting node. The result names the nodes that failed and sums up
 * the rest. Never rejects.
 */
export async function actOnHints(
  { action, target }: HintAct,
  source: Pick<TickSource, 'hints'>,
  nodes: readonly NodeView[],
): Promise<ActEnd> {
  const holders = nodes.filter(({ report }) => report !== undefined);
  if (holders.length === 0) return { text: 'no node is responding', bad: true };
  let hints = 0;
  const errors = new Map<NodeView, string>();
  await eachAtOnce(holders, VIEW_LIMITS.nodesAtOnce, async (node) => {
    try {
      const pending = source.hints(action, target, node);
      const response = await withDeadline(pending, ACT_MS, 'no reply within 4 s');
      hints += response.hints;
    } catch (error) {
      errors.set(node, `${node.name}: ${messageOf(error)}`);
    }
  });
  const failures = holders.flatMap((node) => errors.get(node) ?? []);
  const more = failures.splice(FAILURES_SHOWN).length;
  if (more > 0) failures.push(`${more} more`);
  const done =
    hints === 0
      ? `no hints for ${target}`
      : `${hints === 1 ? '1 hint' : `${hints} hints`} for ${target} ${DONE[action]}`;
  return failures.length === 0
    ? { text: done, bad: false }
    : { text: `failed on ${failures.join('; ')}; others: ${done}`, bad: true };
}
