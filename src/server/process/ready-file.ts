import { accessSync, constants, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { asKvError, KvError } from '../../core/errors.js';
import { replaceJsonNow } from '../../host/draft-file.js';

/**
 * Deletes a stale ready file and checks that a new one can be written, so that the command cannot
 * fail on it after creating a cluster. Call it only after binding the ports, or an accidental
 * second start would delete the running node's file.
 * @throws KvError KV_CONFIG_INVALID
 */
export function clearReadyFile(file: string | undefined): void {
  if (file === undefined) return;
  try {
    accessSync(dirname(file), constants.W_OK);
    rmSync(file, { force: true });
  } catch (error) {
    throw unwritable(file, error);
  }
}

function unwritable(file: string, cause: unknown): KvError {
  const reason = asKvError(cause).message;
  return new KvError('KV_CONFIG_INVALID', `cannot write --ready-file ${file}: ${reason}`, {
    cause,
  });
}

/**
 * Writes the ready file atomically, because watchers read it as soon as it appears.
 * @throws KvError KV_CONFIG_INVALID
 */
export function writeReadyFile(file: string, ready: { readonly pid: number }): void {
  try {
    replaceJsonNow(file, ready, `${file}.${ready.pid}`);
  } catch (error) {
    throw unwritable(file, error);
  }
}
