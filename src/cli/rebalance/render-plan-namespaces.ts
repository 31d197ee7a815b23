import { sameCopies } from '../../core/metadata/replication.js';
import type { PlanNamespaceView } from '../../core/rebalance/topology-views.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { countsText } from '../namespace/render-namespaces.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import type { Column } from '../output/table.js';

type NamespaceColumn = Column<PlanNamespaceView>;

const LOSSES = { 'recent-writes': 'recent writes', everything: 'all keys' } as const;

/** Renders each namespace's replicas before and after a plan. Columns that say nothing are left out. */
export function planNamespaceLines(
  namespaces: readonly PlanNamespaceView[],
  options: RenderOptions,
): readonly string[] {
  const optional: readonly NamespaceColumn[] = [
    { title: 'HOME', cell: ({ home = UNKNOWN, homeAfter = UNKNOWN }) => changed(home, homeAfter) },
    {
      title: 'NEEDS OTHER DC IN',
      cell: ({ needsLinkIn }) => needsLinkIn.join() || UNKNOWN,
      drop: 1,
    },
    {
      title: 'MAY LOSE',
      cell: ({ mayLose }) => (mayLose === undefined ? UNKNOWN : LOSSES[mayLose]),
      role: ({ mayLose }) => mayLose && 'bad',
    },
  ];
  const columns: readonly NamespaceColumn[] = [
    { title: '  NAMESPACE', cell: ({ name }) => `  ${name}` },
    { title: 'REPLICAS', cell: ({ replicas }) => countsText(replicas) },
    {
      title: 'AFTER',
      cell: ({ replicasAfter }) => countsText(replicasAfter),
      role: ({ newDcs }) => (newDcs.length > 0 ? 'warn' : undefined),
    },
    { title: 'LEVEL', cell: ({ level, levelAfter }) => changed(level, levelAfter) },
    ...optional.filter(({ cell }) => namespaces.some((one) => cell(one) !== UNKNOWN)),
  ];
  return renderLongTable(
    { columns, rank: rankOf, first: 'the largest changes' },
    namespaces,
    options,
  );
}

function changed(before: string, after: string): string {
  return before === after ? before : `${before === UNKNOWN ? 'none' : before} -> ${after}`;
}

function rankOf(one: PlanNamespaceView): number {
  if (one.mayLose === 'everything') return 3;
  if (one.newDcs.length > 0 || one.home !== one.homeAfter) return 2;
  return sameCopies(one.replicas, one.replicasAfter) ? 0 : 1;
}
