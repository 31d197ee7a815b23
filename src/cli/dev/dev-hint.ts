import { shellQuote } from '../../stdx/shell-words.js';
import { readVariable } from '../../stdx/variables.js';
import { flagWords } from '../errors/advice.js';
import { hasContexts } from '../security/config-dir.js';
import { devLogin } from './dev-dir.js';
import { devDir, type DevState } from '../../host/dev-state.js';

/** Adds --dir to a suggested `kv dev` command unless the directory is the default. */
export function devHint(dir: string, command: string): string {
  if (isDefault(dir)) return command;
  // Use a function: a replacement string would expand `$&` in the path.
  return command.replace(/kv dev \w+/, (start) => `${start} --dir ${shellQuote(dir)}`);
}

/** Adds `localFlags` to a suggested command. */
export function nodesHint(state: DevState, command: string): string {
  if (/^(?:npx )?kv help /.test(command)) return command;
  return [command, ...localFlags(state).map(shellQuote)].join(' ');
}

/**
 * Returns the flags that direct a command to a local cluster. The one in the default directory
 * needs none, unless a node, a context or a variable could send the command to a real cluster.
 */
export function localFlags({ dir, nodes, isBesideNode }: DevState): readonly string[] {
  const endpoint = nodes.find((node) => node.pid !== undefined)?.listen;
  if (!isDefault(dir) || isBesideNode === true) return flagWords({ endpoint, ...devLogin(dir) });
  const isDiverted =
    hasContexts(process.env) || readVariable(process.env, 'KV_ENDPOINTS') !== undefined;
  return isDiverted ? flagWords({ endpoint }) : [];
}

function isDefault(dir: string): boolean {
  return dir === devDir(undefined, process.env);
}
