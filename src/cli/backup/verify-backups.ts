import type { BackupSegment } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import { segmentPath } from '../../node/io/backup/layout.js';
import type { StoredBackup } from '../../node/io/backup/read-backups.js';
import { verifySegment } from '../../node/io/backup/verify-segment.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import type { Look } from '../look.js';
import { cleanText } from '../show-key.js';

interface Verified {
  readonly id: string;
  readonly nodes: readonly string[];
  readonly segments: number;
  readonly bytes: number;
  /** Empty if the backup is intact. */
  readonly problems: readonly KvError[];
}

interface VerifyOptions {
  /** Whether other nodes' parts may be missing, as on one of several hosts. */
  readonly allowsPartial: boolean;
  readonly progress: (doneBytes: number, totalBytes: number) => Promise<void>;
}

/** Verifies backups, reading a shared segment once. @throws KvError KV_IO_FAILED */
export async function verifyBackups(
  backups: readonly StoredBackup[],
  { allowsPartial, progress }: VerifyOptions,
): Promise<readonly Verified[]> {
  const files = new Map(backups.flatMap(filesOf));
  const totalBytes = [...files.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  const damaged = new Map<string, KvError>();
  let doneBytes = 0;
  for (const [path, segment] of files) {
    await progress(doneBytes, totalBytes);
    const damage = await verifySegment(path, segment);
    if (damage !== undefined)
      damaged.set(path, new KvError('KV_BACKUP_DAMAGED', `${path} ${damage}`));
    doneBytes += segment.bytes;
  }
  return backups.map((backup) => {
    const own = filesOf(backup);
    const problem = allowsPartial && backup.state === 'partial' ? undefined : backup.problem;
    return {
      id: backup.id,
      nodes: backup.parts.map(({ node }) => node.name),
      segments: own.length,
      bytes: own.reduce((sum, [, { bytes }]) => sum + bytes, 0),
      problems: [problem, ...own.map(([path]) => damaged.get(path))].flatMap((one) => one ?? []),
    };
  });
}

function filesOf({ parts }: StoredBackup): readonly (readonly [string, BackupSegment])[] {
  return parts.flatMap(({ folder, segments }) =>
    segments.map((segment) => [segmentPath(folder, segment), segment] as const),
  );
}

export function verifiedLines(
  { id, nodes, segments, bytes, problems }: Verified,
  { paint }: Look,
): readonly string[] {
  if (problems.length > 0)
    return [
      `backup ${id} ${paint('bad', 'fails')}:`,
      ...problems.map(({ message }) => `  ${cleanText(message)}`),
    ];
  const size = `${countOf(nodes.length, 'node')}, ${countOf(segments, 'segment')}, ${formatSize(bytes)}`;
  return [`backup ${id} ${paint('ok', 'is intact')}: ${size}`];
}
