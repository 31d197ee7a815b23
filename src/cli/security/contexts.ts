import { existsSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { stringify } from 'smol-toml';
import { parseEndpoints } from '../../client/input/parse-endpoints.js';
import { badUsage, KvError } from '../../core/errors.js';
import { ConfigFile } from '../../host/config-file.js';
import { parsePath } from '../../host/paths.js';
import { formatAddress } from '../../stdx/address.js';
import { nearest, shortened } from '../../stdx/nearest.js';
import type { Variables } from '../../stdx/variables.js';
import { contextsFile } from './config-dir.js';
import { LOGIN_NAMES, type Login } from './login-flags.js';
import { checkedName } from './names.js';
import { saveFile } from './save-file.js';

/** A cluster's addresses and how to log in there. It holds paths, never a secret. */
export interface Context extends Login {
  readonly endpoints: readonly string[];
  /** Created with an authority. It learns the nodes' hosts, and may be replaced without asking. */
  readonly automatic?: boolean | undefined;
}

/** The saved contexts. Changes last once they are saved. */
export class Contexts {
  readonly file: string;
  readonly all = new Map<string, Context>();
  current: string | undefined;

  /** @throws KvError KV_CONFIG_INVALID */
  constructor(env: Variables) {
    this.file = contextsFile(env);
    if (!existsSync(this.file)) return;
    const source = ConfigFile.read(this.file);
    const [problem] = source.problems;
    if (problem !== undefined) throw new KvError('KV_CONFIG_INVALID', problem.text);
    const document = Object.fromEntries(source.entries.map(({ key, value }) => [key, value]));
    within(this.file, () => {
      const lossy = source.encodingProblem(document);
      if (lossy !== undefined) throw invalid(lossy);
      const { current, contexts = {} } = tableOf(document, ['current', 'contexts']);
      this.current = current === undefined ? undefined : textOf('current', current);
      for (const [name, table] of Object.entries(tableOf(contexts))) {
        const context = within(`context ${name}`, () => contextOf(table, dirname(this.file)));
        this.all.set(checkedName('context', name), context);
      }
    });
  }

  /** @throws KvError KV_USAGE if there is no such context */
  named(name: string): Context {
    const context = this.all.get(name);
    if (context !== undefined) return context;
    const suggestion = nearest(name, [...this.all.keys()]);
    const advice = suggestion === undefined ? '' : ` (did you mean ${suggestion}?)`;
    throw badUsage(
      `there is no context ${JSON.stringify(shortened(name))} in ${this.file}${advice}`,
      { hints: ['kv context list'] },
    );
  }

  async save(): Promise<void> {
    const text = stringify({ current: this.current, contexts: Object.fromEntries(this.all) });
    // The file may be a link into a repository of dotfiles.
    await saveFile(existsSync(this.file) ? realpathSync(this.file) : this.file, text);
  }
}

/** Returns the login with absolute paths, so that it works in every directory. */
export function absoluteLogin(given: Readonly<Record<string, unknown>>, base: string): Login {
  const entries = LOGIN_NAMES.filter((name) => given[name] !== undefined).map((name) => {
    const text = textOf(name, given[name]);
    if (name === 'user') return [name, text] as const;
    const path = parsePath(text);
    if (typeof path !== 'string') throw invalid(`${name}: ${path.wanted}`);
    return [name, resolve(base, path)] as const;
  });
  return Object.fromEntries(entries);
}

function contextOf(value: unknown, base: string): Context {
  // A misspelt `ca` must not turn into a plain connection.
  const table = tableOf(value, ['endpoints', ...LOGIN_NAMES, 'automatic']);
  const addresses = [table['endpoints']].flat().map((one) => textOf('endpoints', one));
  return {
    endpoints: parseEndpoints(addresses.join(',')).map(formatAddress),
    ...absoluteLogin(table, base),
    ...(table['automatic'] === true && { automatic: true }),
  };
}

function tableOf(value: unknown, keys?: readonly string[]): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw invalid('write each context as a table, [contexts.NAME]');
  const unknown = Object.keys(value).find((key) => keys?.includes(key) === false);
  if (keys === undefined || unknown === undefined) return { ...value };
  throw invalid(
    `unknown key ${JSON.stringify(shortened(unknown))}: use ${nearest(unknown, keys) ?? keys.join(', ')}`,
  );
}

function textOf(key: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw invalid(`set ${key} to text in quotes`);
}

/** Prefixes an error with its place in the file. */
function within<T>(place: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof KvError ? invalid(`${place}: ${error.message}`) : error;
  }
}

function invalid(message: string): KvError {
  return new KvError('KV_CONFIG_INVALID', message);
}
