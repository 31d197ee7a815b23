import { describe, expect, it } from 'vitest';
import type { CommandEnd } from '../../support/processes/stage.js';
import type { RealNode } from '../../support/processes/real-node.js';

/** Functions that run commands against the cluster, as text or JSON, and add nodes to it. */
export interface TopologySuiteParts {
  readonly kv: (...args: readonly string[]) => Promise<CommandEnd>;
  readonly json: (
    ...args: readonly string[]
  ) => Promise<{ readonly result: Readonly<Record<string, unknown>> }>;
  readonly add: (name: string) => Promise<RealNode>;
}

/** Serialises the moves without their size and time estimates, which vary between calls. */
function shares({ moves }: Readonly<Record<string, unknown>>): string {
  const isEstimate = (name: string): boolean => ['bytes', 'ms', 'estimate'].includes(name);
  return JSON.stringify(moves, (name, value: unknown) => (isEstimate(name) ? undefined : value));
}

/** Defines the tests of the plan commands against a running three-node cluster that holds data. */
export function topologySuite({ kv, json, add }: TopologySuiteParts): void {
  let n4: RealNode;

  /** Waits for a node to exit, and returns its exit code. */
  async function ended({ process }: RealNode): Promise<number | null> {
    return (await process.ended).code;
  }

  // Moving data is slow when nodes and commands share the CPU with other tests.
  describe('a plan', { timeout: 300_000 }, () => {
    it('does not exist at first, which is not an error', async () => {
      const [plan, jobs, commit, diff] = await Promise.all([
        kv('cluster', 'plan'),
        kv('job', 'list'),
        kv('cluster', 'commit', '--yes'),
        kv('ring', 'diff'),
      ]);
      expect(diff).toMatchObject({ code: 0, stderr: '' });
      expect(diff.stdout).toContain(
        '\nno staged changes, no running plan: the ring is unchanged\n',
      );
      expect(plan).toMatchObject({ code: 0, stderr: '' });
      expect(plan.stdout).toMatch(/^no staged changes, no running plan\n\ntry: kv ring balance/);
      expect(jobs).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/^no running jobs\n/) as string,
      });
      expect(commit.code).toBe(6);
      expect(commit.stderr).toMatch(/^Error: nothing is staged\n/);
    });

    it('is not created for a balanced ring', async () => {
      const [even, wrong] = await Promise.all([
        kv('cluster', 'rebalance'),
        kv('cluster', 'rebalance', '--within', 'much'),
      ]);
      expect(even).toMatchObject({ code: 0, stderr: '' });
      expect(even.stdout).toMatch(
        /^Already balanced: no node is more than 0\.0% above its rack's mean/,
      );
      expect(wrong.code).toBe(2);
    });

    it('has a configurable streaming limit', async () => {
      const [list, limit, wrong, small] = await Promise.all([
        kv('stream', 'list'),
        kv('stream', 'limit'),
        kv('stream', 'limit', 'fast'),
        kv('stream', 'limit', '1KiB'),
      ]);
      const typical = 'at most 1.0 GiB/s per receiving node\n';
      expect(list).toMatchObject({
        code: 0,
        stdout: `no active streams: no plan is running\n${typical}`,
      });
      expect(limit).toMatchObject({ code: 0, stdout: typical });
      expect([wrong.code, small.code]).toEqual([2, 2]);
      expect(wrong.stderr).toMatch(/^Error: "fast" is not a valid rate: use 64 KiB to /);
      const changed = await json('stream', 'limit', '8MiB');
      expect(changed.result).toMatchObject({ limitBytesPerSecond: 8 * 1024 ** 2, streams: [] });
      expect(await kv('stream', 'limit', 'default')).toMatchObject({
        code: 0,
        stdout: `limit changed from 8MiB/s to 1GiB/s\n${typical}`,
      });
    });

    it('adds a waiting node after a preview and a confirmation', async () => {
      await kv('put', 'moved', 'v', '-c', 'all');
      n4 = await add('n4');
      expect((await json('cluster', 'plan')).result).toMatchObject({ ready: true });
      const [plan, result, other, status] = await Promise.all([
        kv('cluster', 'plan'),
        kv('cluster', 'commit'),
        kv('node', 'decommission', 'n2', '--dry-run'),
        kv('status'),
      ]);
      expect(plan.stdout).toMatch(/^staged {3}n4 joins\nmoves {4}\d+ of 384 ranges, about /);
      expect(plan.stdout).toMatch(/\n\+ n4 {4}joining .* 0\.0% .*\n/);
      expect(plan.stdout).toContain('\ntry: kv node join n4\n');
      expect(result.code).toBe(7);
      expect(result.stderr).toContain('  add      --yes\n');
      expect(other.code).toBe(6);
      expect(other.stderr).toMatch(/^Error: another change is staged \(n4 joins\): add --stage /);
      expect(status.stdout).toMatch(/\nn4 is staged to join\n[^]*try: kv node join n4\n/);
      expect(n4.process.stderr).toMatch(
        /^n4 is waiting to join kv: it owns no data until a plan adds it\ntry: kv node join n4 -e /,
      );

      const done = await kv('node', 'join', 'n4', '--yes');
      expect(done.stdout).toMatch(/^Done p-\d+: n4 joins\n$/);
      expect(done.code).toBe(0);
      expect(done.stderr).toMatch(/\nPlan p-\d+ started\. Ctrl-C detaches; the plan continues\.\n/);
      expect((await kv('get', 'moved', '-c', 'all')).stdout).toBe('v');
    });

    it('shows in the ring views while staged, and matches the simulation', async () => {
      const tried = await json('ring', 'simulate', '--remove', 'n4');
      await kv('node', 'decommission', 'n4', '--stage', '--confirm', 'n4');
      const [show, ranges, balance, diff] = await Promise.all([
        kv('ring', 'show'),
        kv('ring', 'ranges', 'n4', '--moving'),
        json('ring', 'balance'),
        json('ring', 'diff'),
      ]);
      await kv('node', 'recommission', 'n4');

      expect(show.stdout).toMatch(/\nn4 is staged to leave\n.* HOLDS {2}AFTER\n/);
      expect(show.stdout).toMatch(/\n- n4 .* 75\.0% +0\.0%\n/);
      expect(ranges.stdout).toMatch(/\n0x[0-9a-f]{8} .* -n4 \+n[123]\n/);
      expect(balance.result).toMatchObject({
        nodes: [{}, {}, {}, { node: 'n4', becomes: 'leaving', next: { holds: 0 } }],
      });
      expect(shares(diff.result)).toBe(shares(tried.result));
      expect(diff.result).toMatchObject({
        pending: { changes: [{ kind: 'leave', node: 'n4' }] },
        moves: { movements: [{ from: ['n4'] }, { from: ['n4'] }, { from: ['n4'] }] },
      });
    });

    it('decommissions a node, which exits with 0, and reports progress as ndjson', async () => {
      const result = await kv('node', 'decommission', 'n4');
      expect(result.code).toBe(7);
      expect(result.stderr).toContain('--confirm n4');
      const begun = await json('node', 'decommission', 'n4', '--confirm', 'n4', '--detach');
      const { job } = begun.result['plan'] as { readonly job: string }; // the result of a change
      const watch = await kv('job', 'watch', job, '-o', 'ndjson');
      const lines = watch.stdout
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line) as object);
      expect(watch.code).toBe(0);
      expect(lines[0]).toMatchObject({ event: 'progress', job, changes: [{ text: 'n4 leaves' }] });
      expect(lines.at(-1)).toMatchObject({ command: 'job watch', result: { job, end: 'done' } });
      expect(await ended(n4)).toBe(0);
      expect(n4.process.stderr).toContain(
        'n4 has left cluster kv: the other nodes have all its data',
      );
      expect((await kv('get', 'moved', '-c', 'all')).stdout).toBe('v');
    });

    it('that fails a check shows the reason and exits with 6', async () => {
      const [dry, real, alter, nobody, same] = await Promise.all([
        kv('node', 'decommission', 'n3', '--dry-run'),
        kv('node', 'decommission', 'n3', '--confirm', 'n3'),
        kv('namespace', 'alter', 'default', '--replication', '2', '--dry-run'),
        kv('node', 'remove', 'n9', '--dry-run'),
        kv('namespace', 'alter', 'default', '--replication', '3'),
      ]);
      const forget = await kv('node', 'remove', 'n3', '--forget', '--stage');
      expect(forget.code).toBe(7);
      expect(forget.stderr).toContain('--confirm kv');
      const reason = 'namespace default would have 2 replicas, not 3';
      expect(dry).toMatchObject({ code: 6, stderr: '' });
      expect(dry.stdout).toContain(`FAIL  ${reason}\n`);
      expect(real).toMatchObject({ code: 6, stdout: '' });
      expect(real.stderr).toContain(`Error: the plan was not started: ${reason}\n`);
      expect(alter.code).toBe(0);
      expect(alter.stdout).toMatch(/^changes {2}namespace default has dc1=2 copies\nmoves /);
      expect(same).toMatchObject({ code: 0, stderr: '' });
      expect(same.stdout).toBe('default already has replication dc1=3: nothing was changed\n');
      expect(nobody.code).toBe(2);
      expect(nobody.stderr).toContain('has no node named n9');
    });

    it('can be withdrawn by node name while staged, and paused and cancelled while running', async () => {
      const staged = await kv('node', 'remove', 'n3', '--stage', '--confirm', 'n3');
      expect(staged.stdout).toMatch(/^n3 is staged to be removed\.\n/);
      // n3 is alive, so a commit would be rejected.
      expect(staged.stdout).not.toContain('kv cluster commit');
      const plan = await json('cluster', 'plan');
      expect(plan.result).toMatchObject({ ready: false, staged: [{ text: 'n3 is removed' }] });
      expect(await kv('node', 'recommission', 'n3')).toMatchObject({
        stdout: 'n3 stays in the cluster.\n',
      });
      expect((await kv('node', 'recommission', 'n3')).code).toBe(6);

      const n5 = await add('n5');
      const { result } = await json('cluster', 'commit', '--yes', '--detach');
      const { job } = result['plan'] as { readonly job: string }; // the result of a change
      const paused = await kv('job', 'pause', job);
      expect(paused.stdout).toMatch(/^Paused p-\d+: no data moves until /);
      const [list, status] = await Promise.all([json('job', 'list'), kv('status')]);
      expect(list.result).toMatchObject({ jobs: [{ job, state: 'paused', about: 'n5 joins' }] });
      expect(status.stdout).toMatch(/\nplan p-\d+: [a-z-]+,(.*,)? paused\n/);
      expect((await kv('job', 'cancel', job)).code).toBe(7);
      const cancelled = await kv('job', 'cancel', job, '--yes');
      expect(cancelled).toMatchObject({ code: 0, stderr: '' });
      expect(cancelled.stdout).toMatch(/^Cancelled p-\d+: the ring is unchanged\n/);
      expect(await ended(n5)).toBe(78);
      const [shown, watched] = await Promise.all([kv('job', 'show', job), kv('job', 'watch', job)]);
      expect(shown).toMatchObject({ code: 0, stdout: `${job} cancelled: n5 joins\n` });
      expect(watched).toMatchObject({ code: 1, stdout: `${job} cancelled: n5 joins\n` });
      expect((await kv('job', 'list')).stdout).toContain(`\nrecent: ${job} cancelled: n5 joins\n`);
      expect((await kv('job', 'show', 'p-1')).code).toBe(2);
      const again = await kv('job', 'cancel', job, '--yes');
      expect(again).toMatchObject({ code: 0, stdout: `${job} cancelled: n5 joins\n` });
      const pause = await kv('job', 'pause', job);
      expect(pause.code).toBe(2);
      expect(pause.stderr).toMatch(/^Error: p-\d+ is not running: it was cancelled \(n5 joins\)\n/);
    });
  });
}
