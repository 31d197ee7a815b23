import { isOfService } from '../host/kubernetes.js';
import { ROUTER_PREFIX, variableOf } from '../server/settings/node-settings.js';
import { nearest } from '../stdx/nearest.js';
import { readVariable, type Variables } from '../stdx/variables.js';

/** Environment variables that commands read, other than those with the prefix of a node or router. */
export const CLI_VARIABLES: readonly string[] = [
  'KV_ENDPOINTS',
  'KV_CONTEXT',
  'KV_CA',
  'KV_CERT',
  'KV_CERT_KEY',
  'KV_USER',
  'KV_PASSWORD_FILE',
  'KV_PASSWORD',
  'KV_DIAL_TIMEOUT',
  'KV_TIMEOUT',
  'KV_RACK',
  'KV_CONSISTENCY',
  'KV_NAMESPACE',
  'KV_S3_ENDPOINT',
  'KV_S3_ADDRESSING',
  'KV_BACKUP_KEY_FILE',
  'KV_INSECURE',
  'KV_NO_COLOR',
  'KV_DEBUG',
];

/**
 * Trims the variables that the flag parser reads directly. The parser treats an empty value as
 * unset. A password may begin or end with a space.
 */
export function trimVariables(env: NodeJS.ProcessEnv): void {
  for (const name of [...CLI_VARIABLES, variableOf('config'), variableOf('config', ROUTER_PREFIX)])
    if (env[name] !== undefined && name !== 'KV_PASSWORD') env[name] = env[name].trim();
}

/** Notes about variables that have no effect: an empty KV_ENDPOINTS, and misspelt names. */
export function variableNotes(env: Variables, endpoint: string | undefined): readonly string[] {
  const notes: string[] = [];
  if (endpoint === undefined && env['KV_ENDPOINTS']?.trim() === '')
    notes.push('KV_ENDPOINTS is set but empty: using the default endpoint 127.0.0.1:7400');
  for (const [name, text = ''] of Object.entries(env)) {
    const isOther =
      !name.startsWith('KV_') || name.startsWith(variableOf('')) || name.startsWith(ROUTER_PREFIX);
    if (isOther || CLI_VARIABLES.includes(name) || text.trim() === '' || isOfService(name, text))
      continue;
    const suggestion = nearest(name, CLI_VARIABLES);
    // Other programs also use the KV_ prefix, so suggest only a variable that is not already set.
    if (suggestion !== undefined && readVariable(env, suggestion) === undefined)
      notes.push(`${name} is not a kv variable: did you mean ${suggestion}?`);
  }
  return notes;
}
