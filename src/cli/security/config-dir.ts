import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { badUsage } from '../../core/errors.js';
import { parsePath } from '../../host/paths.js';
import { readVariable, type Variables } from '../../stdx/variables.js';

/** The name that selects no context. */
export const NO_CONTEXT = 'none';

/** Returns the directory of contexts and authorities, normally `~/.config/kv`. */
export function configDir(env: Variables): string {
  const home = parsePath(readVariable(env, 'XDG_CONFIG_HOME') ?? '~/.config');
  if (typeof home === 'string') return resolve(home, 'kv');
  throw badUsage(`XDG_CONFIG_HOME: ${home.wanted}`);
}

export function contextsFile(env: Variables): string {
  return join(configDir(env), 'config.toml');
}

/** Whether a context was ever saved. A process without a home directory has none. */
export function hasContexts(env: Variables): boolean {
  try {
    return existsSync(contextsFile(env));
  } catch {
    // Only an unknown home directory throws.
    return false;
  }
}

/** Returns the files with which the user `admin` logs in, in an authority's directory. */
export function adminFiles(dir: string): { readonly ca: string; readonly cert: string } {
  return { ca: join(dir, 'ca.crt'), cert: join(dir, 'users', 'admin.crt') };
}
