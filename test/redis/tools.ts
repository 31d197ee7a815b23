import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { ROOT } from '../support/processes/staged-process.js';

const TOOLS = join(ROOT, '.cache/redis-tools');

/**
 * Returns the path of a program that `scripts/install/install-redis-tools.sh` has installed or found.
 * @throws Error with one line that says what to run
 */
export function tool(name: string): string {
  const own = ['', 'js', 'conda/bin', 'venv/bin'].map((folder) => join(TOOLS, folder));
  const found = [...own, ...(process.env['PATH'] ?? '').split(delimiter)]
    .map((folder) => join(folder, name))
    .find((path) => existsSync(path));
  if (found === undefined || !existsSync(TOOLS))
    throw new Error(`${name} is missing: run scripts/install/install-redis-tools.sh`);
  return found;
}
