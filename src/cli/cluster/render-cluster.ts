import type { StatusView } from '../../core/views/status-views.js';
import { wrapText } from '../../host/text-width.js';
import { countStates } from '../node/render-node-state.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { planChangeCommands, planChangeLines } from '../rebalance/render-plan-change.js';

const LABEL = 10;

/**
 * Renders a cluster's properties, one per line. `defaultCopies` is the default replication factor.
 */
export function renderCluster(
  view: StatusView,
  defaultCopies: number,
  options: RenderOptions,
): string {
  const { clusterId, ring, nodes, voters, opened } = view;
  const line = (label: string, text: string): readonly string[] =>
    wrapText(text, options.width - LABEL - 2).map(
      (part, i) => `  ${(i === 0 ? label : '').padEnd(LABEL)}${part}`,
    );
  const names = nodes.filter(({ voter }) => voter).map(({ name }) => name);
  return document([
    options.paint('bold', cleanText(view.cluster)),
    ...line('id', clusterId),
    ...line('epoch', `${ring.epoch}, ring ${ring.hash.slice(0, 8)}, view of ${view.viewedFrom}`),
    ...line('replicas', `${defaultCopies} unless a namespace overrides it`),
    ...line('data', opened ? 'yes' : 'none yet'),
    ...line('members', countStates(nodes, options.paint)),
    ...line('voters', `${cleanText(names.join(' '))}: ${voters.alive} of ${voters.total} alive`),
    ...planChangeLines(view, options),
    ...adviceLines(planChangeCommands(view), options),
  ]);
}
