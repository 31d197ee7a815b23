import { addedBytesOf } from '../../host/backup/added-bytes.js';
import type { StoredBackup } from '../../host/backup/read-backups.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';

/** One backup in `kv backup list`. Sizes count the parts in the directory. */
interface BackupRow {
  readonly id: string;
  readonly state: StoredBackup['state'];
  readonly cluster: string | undefined;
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
  readonly problem: string | undefined;
}

/** Expects the oldest backup first. @throws KvError KV_IO_FAILED */
export async function backupRows(backups: readonly StoredBackup[]): Promise<readonly BackupRow[]> {
  const added = await addedBytesOf(backups);
  return backups.map(({ id, state, summary, parts, files, problem }) => {
    return {
      id,
      state,
      cluster: summary?.metadata.clusterName,
      upTo: summary && new Date(summary.upToMs).toISOString(),
      scheduled: summary?.isScheduled === true,
      namespaces: summary?.namespaces ?? [],
      allNamespaces: summary?.namespaces.length === summary?.metadata.namespaces.length,
      nodes: parts.map(({ node }) => node.name),
      members: summary === undefined ? 0 : summary.parts.length + summary.absent.length,
      bytes: parts.reduce((sum, { node }) => sum + node.bytes, 0),
      addedBytes: added.get(id) ?? 0,
      keyId: files[0]?.folder.keyId,
      problem: problem?.message,
    };
  });
}

export function backupTable(rows: readonly BackupRow[], options: RenderOptions): readonly string[] {
  const clusters = new Set(rows.flatMap(({ cluster }) => cluster ?? []));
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
    {
      title: 'NAMESPACES',
      cell: (row) => (row.allNamespaces ? '(all)' : row.namespaces.join(',')),
      wide: rows.every(({ allNamespaces }) => allNamespaces),
    },
  ];
  return renderTable(columns, rows, options);
}
