import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../../env/log.js';
import { asError } from '../../../stdx/as-error.js';
import type { MetadataService } from '../../services.js';
import { META_FOLDER } from '../../wiring/open-directory.js';

/** Closes the metadata folder to other accounts once it may hold password hashes and secrets. */
export function keepMetadataPrivate(metadata: MetadataService, dataDir: string, log: Logger): void {
  const restrict = (): void => {
    if (metadata.current()?.metadata.security === undefined) return;
    unsubscribe();
    chmod(join(dataDir, META_FOLDER), 0o700).catch((error: unknown) => {
      log.warn(`other accounts may be able to read password hashes: ${asError(error).message}`);
    });
  };
  const unsubscribe = metadata.subscribe(restrict);
  restrict();
}
