import { workersText } from '../../core/backup/restore-state.js';
import type { RestoreSource, Snapshot } from '../../core/backup/snapshot.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import { START_AFRESH, type RestoredNamespace, type RestoreReport } from './restore-run.js';

/** The result of `kv restore`, as in its JSON. */
export interface RestoreResult extends Omit<RestoreReport, 'cluster' | 'files' | 'warnings'> {
  readonly backup: Pick<RestoreSource, 'id' | 'cluster'> &
    Partial<Snapshot['files']> & { readonly at: string };
  readonly worker: number;
  readonly workers: number;
  readonly dryRun: boolean;
  readonly tookMs: number;
}

type Count = 'keys' | 'verified' | 'changed' | 'expired' | 'unreadable';

export function renderRestore(result: RestoreResult, options: RenderOptions): string {
  const { backup, namespaces, dryRun, resumed, tookMs, worker, workers, missing } = result;
  const { nodes = 0, segments = 0, bytes } = backup;
  const complete = `${cleanText(`the restore of backup ${backup.id} is already complete, so nothing was written`)}\n${START_AFRESH}`;
  if (bytes === undefined) return `${complete}\n`;
  const total = (count: Count): number => namespaces.reduce((sum, row) => sum + row[count], 0);
  const counts = (['verified', 'changed'] as const).filter((count) => total(count) > 0);
  const columns: readonly Column<RestoredNamespace>[] = [
    { title: 'NAMESPACE', cell: ({ name }) => cleanText(name) },
    { title: 'INTO', cell: ({ target, created }) => (created ? `${target} (new)` : target) },
    { title: 'MODE', drop: 2, cell: ({ mode }) => mode },
    { title: 'SIZE', align: 'right', drop: 1, cell: ({ sizeBytes }) => formatSize(sizeBytes) },
    ...(['keys', ...counts] as const).map(countColumn),
  ];
  const note = (count: Count, text: string): readonly string[] =>
    total(count) === 0 ? [] : [`${countOf(total(count), 'key')} ${text}`];
  const share = workers === 1 ? '' : ` as worker ${worker} of ${workers}`;
  const keys = `${countOf(total('keys'), 'key')}${share}`;
  const some = total('changed') === 0 ? '' : `${total('verified')} of `;
  const outcome = dryRun
    ? `dry run: would ${resumed ? 'resume restoring' : 'restore'} ${keys}; nothing was written`
    : `${resumed ? 'resumed and ' : ''}restored ${some}${keys} in ${formatDuration(tookMs)}`;
  const whole =
    missing.length === 0
      ? 'all shares are done: the restore is complete'
      : `the restore is not complete yet: waiting for ${workersText(missing)}`;
  const lines = [
    cleanText(`backup ${backup.id} of cluster ${backup.cluster}, as of ${backup.at}`),
    `${countOf(segments, 'segment')} of ${countOf(nodes, 'node')} (${formatSize(bytes)}) checked against the manifests`,
    '',
    ...renderTable(columns, namespaces, options),
    '',
    ...note('expired', 'left out: expired'),
    ...note('unreadable', 'left out: corrupt'),
    ...note('changed', 'left alone: written, deleted or expired since the restore began'),
    result.alreadyComplete ? complete : outcome,
    ...(workers === 1 || dryRun ? [] : [whole]),
  ];
  return `${lines.join('\n')}\n`;
}

function countColumn(count: Count): Column<RestoredNamespace> {
  return { title: count.toUpperCase(), align: 'right', cell: (row) => String(row[count]) };
}
