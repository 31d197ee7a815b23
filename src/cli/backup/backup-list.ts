import { isLockName } from '../../core/metadata/restart-lease.js';
import { addedBytesOf } from '../../host/backup/added-bytes.js';
import type { StoredBackup } from '../../host/backup/read-backups.js';
import type { RestoreHold } from '../../host/backup/restore-holds.js';
import type { PeriodRow } from '../../restore/io/list-periods.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { namesText } from '../../stdx/wording.js';
import { timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';

/** One backup in `kv backup list`. Sizes count the parts in the directory. */
interface BackupRow {
  readonly id: string;
  readonly state: StoredBackup['state'];
  readonly cluster: string | undefined;
  readonly clusterId?: string | undefined;
  readonly upTo: string | undefined;
  readonly scheduled: boolean;
  readonly namespaces: readonly string[];
  readonly allNamespaces: boolean;
  /** The nodes whose parts are here, and the number of members at the time. */
  readonly nodes: readonly string[];
  readonly members: number;
  readonly bytes: number;
  /** The bytes that no older backup in the directory has. */
  readonly addedBytes: number;
  /** Undefined if it is not encrypted. */
  readonly keyId?: string | undefined;
  /** The unfinished restores for which retention spares it. Undefined if there is none. */
  readonly heldBy?: readonly HoldRow[] | undefined;
  readonly problem: string | undefined;
}

interface HoldRow {
  readonly reason: 'unfinished-restore';
  /** The target of the restore, and the backup that it restores. */
  readonly cluster: string;
  readonly clusterId: string;
  readonly backup: string;
  /** When the hold ends, unless the restore or its cluster renews it. */
  readonly until: string;
}

/** Expects the oldest backup first. @throws KvError KV_IO_FAILED */
export async function backupRows(backups: readonly StoredBackup[]): Promise<readonly BackupRow[]> {
  const added = await addedBytesOf(backups);
  return backups.map(({ id, state, summary, parts, files, holds, problem }) => {
    return {
      id,
      state,
      cluster: summary?.metadata.clusterName,
      clusterId: summary?.metadata.clusterId,
      upTo: summary && new Date(summary.upToMs).toISOString(),
      scheduled: summary?.isScheduled === true,
      namespaces: summary?.namespaces.filter((name) => !isLockName(name)) ?? [],
      allNamespaces: summary?.namespaces.length === summary?.metadata.namespaces.length,
      nodes: parts.map(({ node }) => node.name),
      members: summary === undefined ? 0 : summary.parts.length + summary.absent.length,
      bytes: parts.reduce((sum, { node }) => sum + node.bytes, 0),
      addedBytes: added.get(id) ?? 0,
      keyId: files[0]?.folder.keyId,
      heldBy: holds.length === 0 ? undefined : holds.map(holdRow),
      problem: problem?.message,
    };
  });
}

export function periodLines(periods: readonly PeriodRow[]): readonly string[] {
  if (periods.length === 0) return ['no period between the backups is known to be restorable'];
  const hasSeveral = new Set(periods.map(({ clusterId }) => clusterId)).size > 1;
  return periods.map(({ from, to, cluster, clusterId, namespaces }) => {
    const of = hasSeveral ? ` of cluster ${cluster} (${clusterId})` : '';
    const only = namespaces === undefined ? '' : `, only ${namesText(namespaces)}`;
    return cleanText(`restorable: every moment${of} from ${from} to ${to}${only}`);
  });
}

function holdRow({ cluster, clusterId, backup, untilMs }: RestoreHold): HoldRow {
  const until = new Date(untilMs).toISOString();
  return { reason: 'unfinished-restore', cluster, clusterId, backup, until };
}

/** Words who holds a backup, such as `an unfinished restore into cluster prod`. */
export function holdersText(holds: readonly { readonly cluster: string }[]): string {
  const clusters = [...new Set(holds.map(({ cluster }) => cluster))];
  return `an unfinished restore into cluster ${namesText(clusters)}`;
}

export function backupTable(rows: readonly BackupRow[], options: RenderOptions): readonly string[] {
  const clusters = new Set(rows.flatMap(({ cluster }) => cluster ?? []));
  const ids = new Set(rows.flatMap(({ clusterId }) => clusterId ?? []));
  const columns: readonly Column<BackupRow>[] = [
    { title: 'ID', cell: ({ id }) => id },
    {
      title: 'STATE',
      cell: ({ state }) => state,
      role: ({ state }) => (state === 'complete' ? 'ok' : state === 'expired' ? 'dim' : 'warn'),
    },
    {
      title: 'UP TO',
      cell: ({ upTo }) => (upTo === undefined ? UNKNOWN : timeText(Date.parse(upTo))),
      drop: 2,
    },
    { title: 'NODES', align: 'right', cell: ({ nodes, members }) => `${nodes.length}/${members}` },
    { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
    { title: 'ADDED', align: 'right', cell: ({ addedBytes }) => formatSize(addedBytes), drop: 3 },
    {
      title: 'KIND',
      cell: ({ scheduled }) => (scheduled ? 'scheduled' : 'manual'),
      drop: 1,
      wide: !rows.some(({ scheduled }) => scheduled),
    },
    { title: 'KEY', cell: ({ keyId }) => keyId ?? 'none', wide: rows.every(({ keyId }) => !keyId) },
    { title: 'CLUSTER', cell: ({ cluster }) => cluster ?? UNKNOWN, wide: clusters.size < 2 },
    // The restores of one backup keep its cluster's name.
    ...(ids.size > clusters.size
      ? [{ title: 'CLUSTER ID', cell: ({ clusterId }: BackupRow) => clusterId ?? UNKNOWN }]
      : []),
    {
      title: 'NAMESPACES',
      cell: (row) => (row.allNamespaces ? '(all)' : row.namespaces.join(',')),
      wide: rows.every(({ allNamespaces }) => allNamespaces),
    },
  ];
  const notes = rows.flatMap(({ id, heldBy }) => {
    if (heldBy === undefined) return [];
    const until = timeText(Math.max(...heldBy.map((one) => Date.parse(one.until))));
    return `${id} is kept for ${holdersText(heldBy)}; if that has stopped, until ${until}`;
  });
  return [...renderTable(columns, rows, options), ...(notes.length > 0 ? ['', ...notes] : [])];
}
