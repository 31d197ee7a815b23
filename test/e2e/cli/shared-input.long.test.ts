import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/**
 * Echoes each line of standard input while the command runs in the background with the same input,
 * as in a bash loop.
 */
const SHELL = 'exec 3<&0; "$@" <&3 & while read -r line; do echo "$line"; done; kill $!; wait';

/** Enough for one of the shell's reads to find the pipe empty. */
const LINES = Array.from({ length: 30 }, (_, i) => `line ${i}`);

describe('a command in the background', () => {
  /**
   * Accepts connections but never responds, so that the command keeps running while the shell
   * reads.
   */
  const silent = createServer();
  let endpoint = '';

  beforeEach(async () => {
    silent.listen(0, '127.0.0.1');
    await once(silent, 'listening');
    endpoint = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  });

  afterEach(() => {
    silent.close();
  });

  it.each(['status', 'get x', 'put x y', 'node decommission n1'])(
    'kv %s leaves standard input to the shell that started it',
    async (command) => {
      const connected = once(silent, 'connection');
      const kv = [process.execPath, 'bin/run.js', ...command.split(' ')];
      const wait = ['-e', endpoint, '--dial-timeout', '1m', '--timeout', '1m'];
      const shell = spawn('sh', ['-c', SHELL, 'sh', ...kv, ...wait], {
        cwd: root,
        stdio: ['pipe', 'pipe', 'pipe'],
      });
      const errors: Buffer[] = [];
      shell.stderr.on('data', (chunk: Buffer) => errors.push(chunk));
      const received = createInterface({ input: shell.stdout })[Symbol.asyncIterator]();

      await connected;
      const repeated: string[] = [];
      for (const line of LINES) {
        shell.stdin.write(`${line}\n`);
        const next = await received.next();
        if (next.done === true) break;
        repeated.push(next.value);
      }
      shell.stdin.end();
      await once(shell, 'close');

      expect(Buffer.concat(errors).toString()).toBe('');
      expect(repeated).toEqual(LINES);
    },
  );
});
