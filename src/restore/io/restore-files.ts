import { read } from 'node:fs';
import { stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { KvError } from '../../core/errors.js';
import { segmentPath } from '../../host/backup/layout.js';
import { readSegments, type StoredPart } from '../../host/backup/read-backups.js';
import { fileFailure, systemCode } from '../../host/file-errors.js';
import { OpenFiles } from '../../host/open-files.js';
import { damagedPart, type BackupLog } from '../backup-log.js';

const readAt = promisify(read);
const OPEN_SEGMENTS = 256;

/** The segment files of a backup, which a restore only reads. */
export class RestoreFiles {
  readonly #segments = new OpenFiles('', OPEN_SEGMENTS);

  logOf(part: StoredPart): BackupLog {
    const { nodeId, name, segments: count, bytes } = part.node;
    const pathOf: BackupLog['pathOf'] = (segment) => segmentPath(part.folder, segment);
    return {
      nodeId,
      name,
      count,
      bytes,
      pathOf,
      segments: () =>
        readSegments(part).catch((error: unknown) => {
          const isDamage = error instanceof KvError && error.code === 'KV_BACKUP_DAMAGED';
          throw isDamage ? damagedPart(name, error.message) : error;
        }),
      read: (segment, position, length) => {
        const path = pathOf(segment);
        return this.#segments
          .use(path, 'read', (descriptor) => readExactly(descriptor, position, length))
          .catch(unreadable(name, path));
      },
      checkSizes: async (segments) => {
        for (const segment of segments) {
          const path = pathOf(segment);
          const { size } = await stat(path).catch(unreadable(name, path));
          if (size < segment.bytes)
            throw damagedPart(name, `${path} has only ${size} of its ${segment.bytes} bytes`);
        }
      },
    };
  }

  async close(): Promise<void> {
    await this.#segments.close();
  }
}

/** A truncated file has no code. */
const DAMAGE_CODES = ['', 'ENOENT', 'EIO', 'EISDIR'];

function unreadable(node: string, path: string): (cause: unknown) => never {
  return (cause) => {
    const failure = fileFailure(`read ${path}`, cause);
    // Leaving a node out would lose data needlessly if only a limit or a permission is in the way.
    throw DAMAGE_CODES.includes(systemCode(cause)) ? damagedPart(node, failure.message) : failure;
  };
}

export async function readExactly(
  descriptor: number,
  position: number,
  length: number,
): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const { bytesRead } = await readAt(descriptor, bytes, at, length - at, position + at);
    if (bytesRead === 0) throw new Error('the file is truncated');
    at += bytesRead;
  }
  return bytes;
}
