import { basename, dirname } from 'node:path';
import { KvError } from '../../../../core/errors.js';
import { StoreDamage } from '../../../../env/store-damage.js';
import { withLimitAdvice } from '../../../../host/full-disk.js';
import { errorCode, errorMessage } from '../../../../stdx/as-error.js';
import { FileDamage } from './file-check.js';

/** Describes why a file of a LevelDB cannot be read. Only lasting damage is a StoreDamage. */
export function tableFailure(path: string, cause: unknown): KvError {
  const file = `The file ${basename(dirname(path))}/${basename(path)}`;
  if (cause instanceof FileDamage) return new StoreDamage(`${file} ${cause.message}`, cause);
  if (errorCode(cause) === 'EIO')
    return new StoreDamage(`${file} cannot be read from the disk`, cause);
  const message = `${path} cannot be read: ${errorMessage(cause)}`;
  return new KvError('KV_STORE_FAILED', withLimitAdvice(message, cause), { cause });
}
