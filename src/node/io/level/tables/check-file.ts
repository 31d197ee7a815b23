import { open, type FileHandle } from 'node:fs/promises';
import { basename } from 'node:path';
import { KvError } from '../../../../core/errors.js';
import type { TableCheck } from '../../../../env/storage.js';
import { nextTurn } from '../../turn.js';
import { FileDamage, type FileCheck } from './file-check.js';

/** Runs a check over a file, with a buffer for its parts; undefined when there is no such file. @throws KvError KV_STORE_FAILED */
export async function checkFile(
  path: string,
  buffer: Uint8Array,
  how: (bytes: number) => FileCheck<void>,
): Promise<TableCheck | undefined> {
  const name = basename(path);
  let file: FileHandle | undefined;
  let bytes = 0;
  try {
    file = await open(path, 'r');
    bytes = (await file.stat()).size;
    await run(how(bytes), file, buffer);
    return { name, bytes, damage: undefined, isReadable: true };
  } catch (cause) {
    const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
    if (code === 'ENOENT') return undefined;
    if (cause instanceof FileDamage) {
      const { message: damage, isReadable } = cause;
      return { name, bytes, damage, isReadable };
    }
    if (code === 'EIO')
      return { name, bytes, damage: 'cannot be read from the disk', isReadable: false };
    return refuseFile(path, cause);
  } finally {
    await file?.close();
  }
}

/** @throws KvError KV_STORE_FAILED, since the reason may pass */
export function refuseFile(path: string, cause: unknown): never {
  const why = cause instanceof Error ? cause.message : String(cause);
  throw new KvError('KV_STORE_FAILED', `${path} cannot be checked: ${why}`, { cause });
}

async function run(check: FileCheck<void>, file: FileHandle, buffer: Uint8Array): Promise<void> {
  let step = check.next(buffer);
  while (step.done !== true) {
    const { offset, length } = step.value;
    if (length === 0) await nextTurn();
    else await readWhole(file, buffer.subarray(0, length), offset);
    step = check.next(buffer.subarray(0, length));
  }
}

async function readWhole(file: FileHandle, part: Uint8Array, offset: number): Promise<void> {
  for (let at = 0; at < part.length;) {
    const { bytesRead } = await file.read(part, at, part.length - at, offset + at);
    if (bytesRead === 0) throw new FileDamage('was cut off');
    at += bytesRead;
  }
}
