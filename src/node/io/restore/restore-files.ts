import { randomUUID } from 'node:crypto';
import { read } from 'node:fs';
import { open, stat, unlink, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { KvError } from '../../../core/errors.js';
import { damagedPart, type BackupLog } from '../../restore/backup-log.js';
import type { ScratchFile } from '../../restore/spool.js';
import { fileFailure, systemCode } from '../backup/file-errors.js';
import { segmentPath } from '../backup/layout.js';
import { readSegments, type StoredPart } from '../backup/read-backups.js';
import { OpenFiles } from '../files/open-files.js';

const readAt = promisify(read);
const OPEN_SEGMENTS = 256;

/** The files of one restore: the backup's segments, which it only reads, and temporary files. */
export class RestoreFiles {
  readonly #tempDir: string;
  readonly #segments = new OpenFiles('', OPEN_SEGMENTS);
  readonly #temporary = new Set<FileHandle>();

  constructor(tempDir: string) {
    this.#tempDir = tempDir;
  }

  async logOf(part: StoredPart): Promise<BackupLog> {
    const { folder, node } = part;
    const { nodeId, name } = node;
    const segments = await readSegments(part).catch((error: unknown) => {
      const isDamage = error instanceof KvError && error.code === 'KV_BACKUP_DAMAGED';
      throw isDamage ? damagedPart(name, error.message) : error;
    });
    return {
      nodeId,
      name,
      segments: segments.map((segment) => {
        const path = segmentPath(folder, segment);
        const readPart = (position: number, length: number): Promise<Uint8Array> =>
          this.#segments
            .use(path, 'read', (descriptor) => readExactly(descriptor, position, length))
            .catch(unreadable(name, path));
        return { path, read: readPart, ...segment };
      }),
    };
  }

  /** Creates a temporary file. It has no name, so even a killed restore leaves no data behind. */
  async scratch(): Promise<ScratchFile> {
    const fail = (cause: unknown): never => {
      const { message } = fileFailure(`use a temporary file in ${this.#tempDir}`, cause);
      throw new KvError('KV_IO_FAILED', `${message}; choose another directory with --temp-dir`, {
        cause,
      });
    };
    const path = join(this.#tempDir, `kv-restore-${randomUUID()}`);
    const file = await open(path, 'ax+', 0o600).catch(fail);
    this.#temporary.add(file);
    await unlink(path).catch(fail);
    return {
      append: (bytes) => file.appendFile(bytes).catch(fail),
      read: (position, length) => readExactly(file.fd, position, length).catch(fail),
      close: async () => {
        if (this.#temporary.delete(file)) await file.close();
      },
    };
  }

  async close(): Promise<void> {
    await Promise.all([this.#segments, ...this.#temporary].map((files) => files.close()));
    this.#temporary.clear();
  }
}

/** Finds missing and truncated segments without reading them. @throws KvError KV_BACKUP_DAMAGED */
export async function checkSizes({ name, segments }: BackupLog): Promise<void> {
  for (const { path, bytes } of segments) {
    const { size } = await stat(path).catch(unreadable(name, path));
    if (size < bytes) throw damagedPart(name, `${path} has only ${size} of its ${bytes} bytes`);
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

async function readExactly(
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
