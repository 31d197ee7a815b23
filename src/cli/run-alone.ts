import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Config, settings } from '@oclif/core';
import type { BaseCommand } from './base-command.js';
import type { KnownCommand } from './errors/advice.js';
import { reportEscaped } from './errors/escaped-error.js';

export interface CommandClass {
  id: string;
  new (argv: string[], config: Config): BaseCommand;
}

interface Manifest {
  readonly commands: Readonly<Record<string, KnownCommand>>;
}

/**
 * Runs a command that is already loaded, without reading oclif's plugins and manifest. `args` starts
 * with the command's name, and must not ask for help. `root` is the package's folder.
 */
export async function runAlone(
  command: CommandClass,
  args: readonly string[],
  { root, version }: Pick<Config, 'root' | 'version'>,
): Promise<void> {
  settings.enableAutoTranspile = false;
  const [id = '', ...rest] = args;
  command.id = id;
  try {
    // oclif finds no manifest in dist/, and this package description names no commands.
    const pjson = { name: 'kv', version, oclif: {} };
    const config = await Config.load({ root: join(root, 'dist'), pjson, userPlugins: false });
    let known: readonly KnownCommand[] | undefined;
    await new command(rest, config).runKnowing(() => (known ??= commandsOf(root)));
  } catch (error) {
    process.exit(reportEscaped(error, args));
  }
}

function commandsOf(root: string): readonly KnownCommand[] {
  try {
    const text = readFileSync(join(root, 'oclif.manifest.json'), 'utf8');
    return Object.values((JSON.parse(text) as Manifest).commands);
  } catch {
    // Advice without the user's flags is better than hiding the error that it belongs to.
    return [];
  }
}
