import { KvError } from '../../../core/errors.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { withLimitAdvice } from '../../../host/full-disk.js';
import { errorCode, errorMessage } from '../../../stdx/as-error.js';

/** Describes why LevelDB did not open. */
export function openError(path: string, error: unknown): KvError {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  if (errorCode(cause) === 'LEVEL_LOCKED') {
    const message = `${path} is in use by another process: stop it, or give this node its own directory`;
    return new KvError('KV_DATA_DIR_LOCKED', message, { cause });
  }
  const reason = errorMessage(cause)
    .replaceAll(`${path}/`, '')
    .replace(/^IO error: /, '');
  const message = `The store in ${path} cannot be opened: ${reason}`;
  if (isDamage(cause)) return new StoreDamage(message, cause);
  return new KvError('KV_STORE_FAILED', withLimitAdvice(message, cause), { cause });
}

/** Describes a failed call to LevelDB. */
export function failed(what: string, cause: unknown): KvError {
  const message = `The store cannot ${what}: ${errorMessage(cause)}`;
  if (isDamage(cause)) return new StoreDamage(message, cause);
  return new KvError('KV_STORE_FAILED', withLimitAdvice(message, cause), { cause });
}

/** True for a missing, truncated or corrupt file, but not for permission errors or a full disk. */
function isDamage(cause: unknown): boolean {
  const code = errorCode(cause);
  if (code === 'LEVEL_CORRUPTION' || code === 'LEVEL_NOT_FOUND') return true;
  // LevelDB reports a truncated table as an invalid argument.
  return (
    code === 'LEVEL_IO_ERROR' &&
    /: (?:No such file or directory|Invalid argument|Input\/output error)$/.test(
      errorMessage(cause),
    )
  );
}
