import { isOfService } from '../node/io/config/kubernetes.js';
import { variableOf } from '../node/io/config/node-settings.js';
import { nearest } from '../stdx/nearest.js';
import { readVariable, type Variables } from '../stdx/variables.js';

/** Variables that commands read, beside those of `kv node start`. */
export const CLI_VARIABLES: readonly string[] = [
  'KV_ENDPOINTS',
  'KV_DIAL_TIMEOUT',
  'KV_TIMEOUT',
  'KV_CONSISTENCY',
  'KV_NAMESPACE',
  'KV_NO_COLOR',
  'KV_DEBUG',
];

/** Takes the outer white space off the variables that the parser of flags reads itself; it takes an empty one for none. */
export function trimVariables(env: NodeJS.ProcessEnv): void {
  for (const name of [...CLI_VARIABLES, variableOf('config')])
    if (env[name] !== undefined) env[name] = env[name].trim();
}

/** Notes about variables that have no effect: an empty KV_ENDPOINTS, and misspelt names. */
export function variableNotes(env: Variables, endpoint: string | undefined): readonly string[] {
  const notes: string[] = [];
  if (endpoint === undefined && env['KV_ENDPOINTS']?.trim() === '')
    notes.push('KV_ENDPOINTS is set but empty: the default endpoint 127.0.0.1:7400 is used');
  for (const [name, text = ''] of Object.entries(env)) {
    const isOther = !name.startsWith('KV_') || name.startsWith(variableOf(''));
    if (isOther || CLI_VARIABLES.includes(name) || text.trim() === '' || isOfService(name, text))
      continue;
    const meant = nearest(name, CLI_VARIABLES);
    // Other programs have variables that begin with KV_ too: only what is missing here can have been meant.
    if (meant !== undefined && readVariable(env, meant) === undefined)
      notes.push(`${name} is not a variable of kv: did you mean ${meant}?`);
  }
  return notes;
}
