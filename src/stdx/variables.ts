/** Environment variables of a process. */
export type Variables = Readonly<Record<string, string | undefined>>;

const OFF: ReadonlySet<string> = new Set(['0', 'false', 'no', 'off']);

/**
 * Returns a trimmed environment variable, or undefined if it is empty. Env files edited on Windows
 * leave a carriage return, and `NAME=` in a script or container means unset.
 */
export function readVariable(env: Variables, name: string): string | undefined {
  const text = env[name]?.trim();
  return text === '' ? undefined : text;
}

/** Whether a variable is set to anything other than `0`, `false`, `no` or `off`. */
export function isSwitchedOn(env: Variables, name: string): boolean {
  const text = readVariable(env, name);
  return text !== undefined && !OFF.has(text.toLowerCase());
}
