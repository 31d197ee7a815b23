import { basename, dirname } from 'node:path';
import { KvError } from '../../../../core/errors.js';
import { StoreDamage } from '../../../../env/store-damage.js';
import { withLimitAdvice } from '../../../../host/full-disk.js';
import { errorCode, errorMessage } from '../../../../stdx/as-error.js';
import { FileDamage } from './file-check.js';

/** Describes why a file of a LevelDB cannot be read. Only lasting damage is a StoreDamage. */
export function tableFailure(path: string, cause: unknown): KvError {
  const file = { folder: basename(dirname(path)), name: basename(path) };
  const damage = (text: string): StoreDamage =>
    new StoreDamage(`The file ${file.folder}/${file.name} ${text}`, cause, file);
  if (cause instanceof FileDamage) return damage(cause.message);
  if (errorCode(cause) === 'EIO') return damage('cannot be read from the disk');
  const message = `${path} cannot be read: ${errorMessage(cause)}`;
  return new KvError('KV_STORE_FAILED', withLimitAdvice(message, cause), { cause });
}
