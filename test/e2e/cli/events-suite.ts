import { createInterface } from 'node:readline';
import { describe, expect, it } from 'vitest';
import { kill, startKv } from '../../support/processes/kv-process.js';
import type { CommandEnd } from '../../support/processes/stage.js';

/** The command runner and the environment for the cluster under test. */
export interface EventsSuiteParts {
  readonly kv: (...args: readonly string[]) => Promise<CommandEnd>;
  readonly env: () => NodeJS.ProcessEnv;
}

/** Defines the tests of `kv events` against a running cluster. */
export function eventsSuite({ kv, env }: EventsSuiteParts): void {
  describe('events', () => {
    it('are streamed as they happen, one document each', async () => {
      const follow = startKv(['events', '-f', '--interval', '100ms', '-o', 'ndjson'], {
        env: env(),
      });
      let reported: unknown;
      try {
        let isMade = false;
        for await (const line of createInterface({ input: follow.stdout })) {
          reported = JSON.parse(line);
          // The first lines are past events. Once they arrive, the command is following.
          if (!isMade) expect((await kv('namespace', 'create', 'followed')).code).toBe(0);
          isMade = true;
          if (line.includes('namespace followed is created')) break;
        }
      } finally {
        await kill(follow);
        await kv('namespace', 'drop', 'followed', '--confirm', 'followed');
      }
      expect(reported).toMatchObject({
        kind: 'metadata',
        severity: 'info',
        node: expect.stringMatching(/^n\d$/) as string,
        message: expect.stringMatching(/^epoch \d+: namespace followed is created \(by /) as string,
      });
    });

    it('can be empty, and reject -f with --json or an unknown --node', async () => {
      const none = await kv('events', '--since', '1ms', '--severity', 'bad');
      expect(none).toMatchObject({ code: 0, stdout: 'no events\n', stderr: '' });
      const refused = await kv('events', '-f', '--json');
      expect(refused.code).toBe(2);
      expect(refused.stderr).toContain('-o ndjson');
      const unknown = await kv('events', '--node', 'n9');
      expect(unknown.code).toBe(2);
      expect(unknown.stderr).toContain('node n9 does not exist');
    });
  });
}
