import { describe, expect, it } from 'vitest';
import type { TopologySuiteParts } from './topology-suite.js';

/** Defines the tests of the drain and maintenance commands against a running three-node cluster. */
export function drainSuite({ kv, json }: Pick<TopologySuiteParts, 'kv' | 'json'>): void {
  describe('a node', () => {
    it('is shown as drained until it is resumed', async () => {
      const drained = await kv('node', 'drain', 'n2');
      expect(drained).toMatchObject({ code: 0, stderr: '' });
      expect(drained.stdout).toBe(
        'n2 is drained: it accepts no clients but remains a replica.\nCheck that it is safe to stop, or resume it to accept clients again.\ntry: kv node safe-to-stop n2\n     kv node resume n2\n',
      );
      const [status, put] = await Promise.all([
        kv('status'),
        kv('put', 'drained', 'v', '-c', 'all'),
      ]);
      expect(status.stdout).toContain('n2 drained: rejects clients');
      expect(put.code).toBe(0);
      const resumed = await json('node', 'resume', 'n2');
      expect(resumed.result).toMatchObject({ node: 'n2', drained: false });
      expect(await kv('node', 'resume', 'n2')).toMatchObject({
        stdout: 'n2 is accepting clients.\n',
      });
    });

    it('is shown as in maintenance, and cannot be resumed, until maintenance ends', async () => {
      const on = await kv('node', 'maintenance', 'n2', 'on');
      expect(on).toMatchObject({ code: 0, stderr: '' });
      expect(on.stdout).toMatch(
        /^n2 is in maintenance: .*\n.*\ntry: kv node maintenance n2 off\n$/,
      );
      const [status, list, resumed, third] = await Promise.all([
        kv('status'),
        kv('node', 'list'),
        kv('node', 'resume', 'n2'),
        kv('node', 'maintenance', 'n3', 'on'),
      ]);
      expect(status.stdout).toContain('n2 in maintenance, up: ');
      expect(list.stdout).toMatch(/\n~ n2 +maintenance /);
      expect(resumed.code).toBe(6);
      expect(third.code).toBe(6);
      expect(third.stderr).toMatch(/^Error: without n3, \d+ ranges of namespace default /);
      const off = await json('node', 'maintenance', 'n2', 'off');
      expect(off.result).toMatchObject({ node: 'n2', maintenance: false });
      expect((await kv('node', 'maintenance', 'n2', 'soon')).code).toBe(2);
    });

    it('cannot be drained if it is unknown or the last one that accepts clients', async () => {
      expect((await kv('node', 'drain', 'n2')).code).toBe(0);
      expect((await kv('node', 'drain', 'n3')).code).toBe(0);
      const last = await kv('node', 'drain', 'n1');
      expect(last).toMatchObject({ code: 6, stdout: '' });
      expect(last.stderr).toMatch(/^Error: n1 was not drained: no other node accepts clients\n/);
      for (const name of ['n2', 'n3']) expect((await kv('node', 'resume', name)).code).toBe(0);
      expect((await kv('node', 'drain', 'n9')).stderr).toContain('node n9 does not exist');
    });
  });

  // Each node of this cluster has its own name as its host.
  describe('a machine', () => {
    it('is drained, put in maintenance and previewed for a decommission with --host', async () => {
      expect((await kv('node', 'drain', '--host', 'n2')).stdout).toMatch(
        /^host n2 \(n2\) is drained: .*\n.*\ntry: kv node safe-to-stop --host n2\n +kv node resume --host n2\n$/,
      );
      const resumed = await json('node', 'resume', '--host', 'n2');
      expect(resumed.result).toMatchObject({ host: 'n2', nodes: [{ node: 'n2', drained: false }] });
      const on = await json('node', 'maintenance', '--host', 'n2', 'on');
      expect(on.result).toMatchObject({ host: 'n2', nodes: ['n2'], maintenance: true });
      expect((await kv('node', 'maintenance', 'off', '--host', 'n2')).code).toBe(0);
      const tried = await kv('node', 'decommission', '--host', 'n2', '--dry-run');
      expect(tried.stdout).toContain('n2 leaves');
    });

    it('must exist, and cannot be named together with a node', async () => {
      const ends = await Promise.all([
        kv('node', 'remove', '--host', 'm9'),
        kv('node', 'maintenance', 'n2', 'on', '--host', 'n2'),
        kv('node', 'drain'),
      ]);
      expect(ends.map(({ code, stderr }) => `${code} ${stderr.split('\n')[0]}`)).toEqual([
        '2 Error: no node runs on a host named "m9"',
        '2 Error: give either a node name or --host, not both',
        '2 Error: missing NODE: give a node name, or --host NAME',
      ]);
    });
  });
}
