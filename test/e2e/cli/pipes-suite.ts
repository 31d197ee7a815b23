import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { cleanEnv } from '../../support/processes/kv-process.js';

interface Piped {
  /** The exit code of `kv`, not of its reader. */
  readonly code: number;
  /** The reader's output. */
  readonly lines: readonly string[];
}

/**
 * Runs `kv` in a shell pipeline. Spawning it from Node.js would give it a socket instead of a pipe.
 */
export async function pipeKv(
  args: readonly string[],
  reader: string,
  env: NodeJS.ProcessEnv,
): Promise<Piped> {
  const script = `{ "$0" bin/run.js "$@"; echo "code $?" >&2; } | ${reader}`;
  const child = spawn('sh', ['-c', script, process.execPath, ...args], { env: cleanEnv(env) });
  const [out, err]: [string[], string[]] = [[], []];
  child.stdout.setEncoding('utf8').on('data', (text: string) => out.push(text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => err.push(text));
  await once(child, 'close');
  const code = /^code (\d+)\n$/.exec(err.join(''))?.[1];
  if (code === undefined) throw new Error(`unexpected output from kv: ${err.join('')}`);
  return { code: Number(code), lines: out.join('').trimEnd().split('\n') };
}

/** Defines the tests of commands with piped output against a running cluster. */
export function pipesSuite({ env }: { readonly env: () => NodeJS.ProcessEnv }): void {
  describe('a streaming command', () => {
    it.each([
      ['events', '-f'],
      ['events', '-f', '-o', 'ndjson'],
      ['status', '-w'],
      ['status', '-w', '-o', 'ndjson'],
    ])(
      'exits when its reader closes the pipe, without another write: %s %s %s %s',
      async (...words) => {
        // With an interval of an hour, only the closed pipe can stop the command in time.
        const args = [...words.filter(Boolean), '--interval', '1h'];
        const { code, lines } = await pipeKv(args, 'head -n 1', env());
        expect(code).toBe(0);
        expect(lines).toHaveLength(1);
      },
    );

    it('keeps running while its reader reads', async () => {
      const args = ['status', '-w', '--interval', '50ms', '-o', 'ndjson'];
      const { code, lines } = await pipeKv(args, 'head -n 5', env());
      expect(code).toBe(0);
      expect(lines).toHaveLength(5);
    });
  });
}
