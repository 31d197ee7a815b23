import { shellQuote } from '../../stdx/shell-words.js';
import { devDir } from './dev-dir.js';
import type { DevState } from './dev-state.js';

/** Adds --dir to a suggested `kv dev` command unless the directory is the default. */
export function devHint(dir: string, command: string): string {
  if (isUsual(dir)) return command;
  // Use a function: a replacement string would expand `$&` in the path.
  return command.replace(/kv dev \w+/, (start) => `${start} --dir ${shellQuote(dir)}`);
}

/**
 * Adds -e to a suggested command. Only the cluster in the default directory is found without it.
 */
export function nodesHint({ dir, nodes }: DevState, command: string): string {
  if (/^(?:npx )?kv help /.test(command)) return command;
  const listen = nodes.find((node) => node.pid !== undefined)?.listen;
  return isUsual(dir) || listen === undefined ? command : `${command} -e ${listen}`;
}

function isUsual(dir: string): boolean {
  return dir === devDir(undefined, process.env);
}
