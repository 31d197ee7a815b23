import { describe, expect, it } from 'vitest';
import type { CommandEnd } from '../../support/processes/stage.js';

/** Runners for commands against the cluster, with text or JSON output. */
export interface NamespaceSuiteParts {
  readonly kv: (...args: readonly string[]) => Promise<CommandEnd>;
  readonly json: (
    ...args: readonly string[]
  ) => Promise<{ readonly result: Readonly<Record<string, unknown>> }>;
}

/** Defines the tests of the namespace commands against a running cluster. */
export function namespaceSuite({ kv, json }: NamespaceSuiteParts): void {
  describe('namespaces', () => {
    it('keep their own keys from creation until they are dropped', async () => {
      const made = await kv(
        'namespace',
        'create',
        'orders',
        '--replication',
        '2',
        '--default-ttl',
        '1h',
      );
      expect(made).toMatchObject({ code: 0, stderr: '' });
      expect(made.stdout).toMatch(
        /^created orders, epoch \d+\n\norders\n {2}replication {2}dc1=2\n/,
      );
      await kv('put', 'twice', 'in orders', '-n', 'orders');
      await kv('put', 'twice', 'in default');
      expect((await kv('get', 'twice', '-n', 'orders')).stdout).toBe('in orders');
      expect((await kv('get', 'twice')).stdout).toBe('in default');
      const { result } = await json('ring', 'owners', 'twice', '-n', 'orders');
      expect(result).toMatchObject({ namespace: 'orders', quorum: 2, replicas: [{}, {}] });

      const altered = await json('namespace', 'alter', 'orders', '--no-default-ttl');
      expect(altered.result).toMatchObject({
        done: 'altered',
        namespace: { name: 'orders' },
        behind: [],
      });
      expect(altered.result['namespace']).not.toHaveProperty('defaultTtlMs');

      const run = await kv('namespace', 'drop', 'orders');
      expect(run.code).toBe(7);
      expect(run.stderr).toContain('--confirm orders');
      const dropped = await kv('namespace', 'drop', 'orders', '--confirm', 'orders');
      expect(dropped.stdout).toMatch(/^dropped orders, epoch \d+\n$/);
      const gone = await kv('get', 'twice', '-n', 'orders');
      expect(gone).toMatchObject({ code: 2, stdout: '' });
      expect(gone.stderr).toContain('namespace orders does not exist');
      expect((await kv('get', 'twice')).stdout).toBe('in default');
    });

    it('reject invalid commands with a reason', async () => {
      const refusals: readonly (readonly [string, number, string])[] = [
        ['create default', 6, 'KV_NAMESPACE_EXISTS'],
        ['create a/b', 2, 'is not a valid name'],
        ['create x --replication dc9=3', 2, 'the cluster has dc1'],
        ['create x --replication three', 2, 'not a valid replica count'],
        ['create x --default-consistency any', 2, 'any is for writes only'],
        ['alter default', 2, 'no changes were specified'],
        ['alter ordres --no-default-ttl', 2, 'KV_NAMESPACE_UNKNOWN'],
        ['drop default --confirm default', 2, 'the default namespace cannot be dropped'],
        ['show defualt', 2, 'did you mean default?'],
      ];
      await Promise.all(
        refusals.map(async ([args, code, text]) => {
          const refused = await kv('namespace', ...args.split(' '));
          expect(refused, args).toMatchObject({ code, stdout: '' });
          expect(refused.stderr, args).toContain(text);
        }),
      );
    });
  });
}
