import { stat } from 'node:fs/promises';
import { KvError } from '../../core/errors.js';
import type { BackupFolder } from '../../host/backup/backup-target.js';
import { segmentPath } from '../../host/backup/layout.js';
import { readSegments, type StoredPart } from '../../host/backup/read-backups.js';
import { fileFailure } from '../../host/file-errors.js';
import { openObject, type ObjectReader } from '../../host/objects/object-reader.js';
import { OpenFiles } from '../../host/open-files.js';
import { errorCode } from '../../stdx/as-error.js';
import { damagedPart, isDamage, type BackupLog, type SegmentName } from '../backup-log.js';
import { BackupOutage } from './backup-outage.js';
import { readExactly } from './read-exactly.js';

const OPEN_SEGMENTS = 256;

/** The segment files of a backup, which a restore only reads. */
export class RestoreFiles {
  readonly #segments = new OpenFiles('', OPEN_SEGMENTS);
  /** The one segment that is being streamed, and the position of its latest read. */
  #stream: { readonly path: string; readonly reader: ObjectReader; position: number } | undefined;

  logOf(part: StoredPart): BackupLog {
    const { nodeId, name, segments, bytes, history } = part.node;
    const pathOf: BackupLog['pathOf'] = (segment) => segmentPath(part.folder.path, segment);
    const readInto = (segment: SegmentName, position: number, wanted: number | Uint8Array) => {
      const path = pathOf(segment);
      return this.#segments
        .use(path, 'read', (descriptor) => readExactly(descriptor, position, wanted))
        .catch(unreadable(name, path));
    };
    return {
      nodeId,
      name,
      count: segments - (history?.segments ?? 0),
      bytes: bytes - (history?.bytes ?? 0),
      pathOf,
      segments: async (withHistory) => {
        const all = await readSegments(part).catch(blaming(name));
        return withHistory === true ? all : all.filter(({ isHistory }) => !isHistory);
      },
      read: readInto,
      readInto,
      checkSizes: async (wanted) => {
        for (const segment of wanted) {
          const path = pathOf(segment);
          const { size } = await stat(path).catch(unreadable(name, path));
          if (size < segment.bytes)
            throw damagedPart(name, `${path} has only ${size} of its ${segment.bytes} bytes`);
        }
      },
    };
  }

  /**
   * Like `logOf`, but with one request for each pass over a segment. Reads must not overlap.
   * @param folders all those of the node, because older segments may have another key
   */
  streamedLogOf(part: StoredPart, folders: readonly BackupFolder[]): BackupLog {
    const log = this.logOf(part);
    const readNext: BackupLog['read'] = async (segment, position, length) => {
      const path = log.pathOf(segment);
      if (this.#stream?.path !== path || position < this.#stream.position) {
        await this.#stream?.reader.close();
        this.#stream = undefined;
        const reader = await openSegment([...new Set([part.folder, ...folders])], segment);
        if (reader === undefined) throw new KvError('KV_BACKUP_DAMAGED', `${path} is missing`);
        this.#stream = { path, reader, position };
      }
      const { reader } = Object.assign(this.#stream, { position });
      if (reader.bytes >= segment.bytes)
        return await reader.read(position, length).catch((error: unknown) => {
          // A stream that has failed is opened again by the next read.
          if (this.#stream !== undefined) this.#stream.position = Infinity;
          throw error;
        });
      throw new KvError(
        'KV_BACKUP_DAMAGED',
        `${path} has only ${reader.bytes} of its ${segment.bytes} bytes`,
      );
    };
    return {
      ...log,
      readInto: undefined,
      segments: (withHistory) => log.segments(withHistory).catch(markOutage),
      read: (...range) =>
        readNext(...range)
          .catch(blaming(log.name))
          .catch(markOutage),
      checkSizes: () => Promise.resolve(),
    };
  }

  async close(): Promise<void> {
    await this.#stream?.reader.close();
    await this.#segments.close();
  }
}

async function openSegment(
  folders: readonly BackupFolder[],
  segment: SegmentName,
): Promise<ObjectReader | undefined> {
  let reader: ObjectReader | undefined;
  for (const { store, name } of folders)
    reader ??= await openObject(store, segmentPath(name, segment));
  return reader;
}

function markOutage(cause: unknown): never {
  if (!(cause instanceof KvError) || cause.code === 'KV_BACKUP_DAMAGED') throw cause;
  throw new BackupOutage(cause.code, cause.message, { hints: cause.hints, cause });
}

function blaming(node: string): (error: unknown) => never {
  return (error) => {
    throw isDamage(error) ? damagedPart(node, error.message) : error;
  };
}

/** A truncated file has no code. */
const DAMAGE_CODES = ['', 'ENOENT', 'EIO', 'EISDIR'];

function unreadable(node: string, path: string): (cause: unknown) => never {
  return (cause) => {
    const failure = fileFailure(`read ${path}`, cause);
    // Leaving a node out would lose data needlessly if only a limit or a permission is in the way.
    throw DAMAGE_CODES.includes(errorCode(cause)) ? damagedPart(node, failure.message) : failure;
  };
}
