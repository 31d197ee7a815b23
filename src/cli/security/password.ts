import { createInterface } from 'node:readline';
import { KvError } from '../../core/errors.js';
import { readSecretOnce } from '../../host/secret-file.js';
import type { Terminal } from '../confirm.js';
import { Interrupted } from '../errors/exit-codes.js';

/**
 * Prompts for a password without showing it. Returns an empty string at end of input (Ctrl-D).
 * @throws Interrupted after Ctrl-C
 */
export async function promptPassword(
  prompt: string,
  { input, output }: Terminal = { input: process.stdin, output: process.stderr },
): Promise<string> {
  // Without an output, readline edits the line but echoes nothing.
  const terminal = createInterface({ input, terminal: true, historySize: 0 });
  output.write(prompt);
  try {
    return await new Promise<string>((resolve, reject) => {
      terminal.once('line', resolve);
      terminal.once('close', () => resolve(''));
      terminal.once('SIGINT', () => reject(new Interrupted('nothing was done')));
    });
  } finally {
    terminal.close();
    output.write('\n');
  }
}

/**
 * Reads the only line of a private file. Spaces belong to the password.
 * @throws KvError KV_CONFIG_INVALID
 */
export function readPasswordFile(path: string): string {
  const [password, ...others] = readSecretOnce(path)
    .split('\n')
    .filter((line) => line.trim() !== '');
  if (password !== undefined && others.length === 0) return password;
  const problem = password === undefined ? 'is empty' : 'has several lines';
  throw new KvError('KV_CONFIG_INVALID', `${path} ${problem}: put the password on its only line`);
}
