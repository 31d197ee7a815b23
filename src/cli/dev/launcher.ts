import { fileURLToPath } from 'node:url';

/** Path of `bin/run.js`, for spawning `kv`. Resolves from both `dist/` and `src/`. */
export const LAUNCHER = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));
