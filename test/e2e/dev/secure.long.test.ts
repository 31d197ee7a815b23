import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { Stage } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';
import { endLocalCluster, gone, processesOf, recordedState } from './local-cluster.js';
import { defined } from '../../support/defined.js';

const SOON = { timeout: 20_000 };

const stage = new Stage();
const dir = join(stage.dir, 'kv/dev');

afterAll(async () => {
  await endLocalCluster(dir);
  await stage.clear();
});

async function kv(line: string, exit = 0): Promise<string> {
  const { code, stdout, stderr } = await stage.command(line.split(' '));
  expect(code, `${line}\n${stderr}`).toBe(exit);
  return stdout + stderr;
}

async function down(): Promise<void> {
  await kv('dev down');
}

describe('the local cluster', () => {
  it('stays secure and keeps its router when it restarts and grows, and needs no login flags', async () => {
    await kv('dev up -n 1 --secure');
    await kv('user create ana --role reader --cert');
    expect(await kv('dev kill router', 2)).toContain('has no router');
    await kv('dev up --router');
    await kv('dev down');
    expect(await kv('dev up -n 2')).toMatch(/^ *router +running/m);
    expect(await kv('status')).toMatch(/2 up[^]*security: required/);
    await kv(`put k v --cert ${dir}/certs/users/ana.crt`, 77);
    const login = `--ca ${dir}/certs/ca.crt --cert ${dir}/certs/users/ana.crt`;
    const { listen } = defined(recordedState(dir).nodes[0]);
    const dashboard = new TerminalSession(`node bin/run.js dashboard -e ${listen} ${login}`);
    onTestFinished(() => dashboard.end());
    await dashboard.see('2 nodes');
    dashboard.type('ac');
    await dashboard.see('missing role: operator');
    dashboard.type('qq');
    expect(await kv('dev kill router')).toMatch(/^ *router +killed/m);
    await kv('dev start router');
    const state = recordedState(dir);
    expect(await kv(`whoami -e ${defined(state.router).listen}`)).toMatch(/^admin\n/);
    await kv('dev pause router');
    await kv('dev down');
    await gone(processesOf(state));
  });

  it('warns of revoking a router that is not running', async () => {
    await kv('dev up -n 1 --secure --router --fresh');
    onTestFinished(down);
    await expect.poll(() => kv('security status --json'), SOON).toContain('"workers"');
    const revoke = async (name: string): Promise<unknown> => {
      const line = `security revoke ${name} --router --confirm ${name} --json`;
      return JSON.parse((await stage.command(line.split(' '))).stdout);
    };
    const unconfirmed = await stage.command(['security', 'revoke', 'ruoter', '--router']);
    expect(unconfirmed.stderr).toMatch(/running\s+routers:\s+router\b/);
    expect(await revoke('ruoter')).toMatchObject({
      result: { router: 'ruoter', running: false },
      warnings: [{ code: 'KV_ROUTER_NOT_RUNNING' }],
    });
    expect(await revoke('router')).toMatchObject({ result: { running: true }, warnings: [] });
  });

  it('refuses --no-router while it has a router, and says when that is not running', async () => {
    await kv('dev up -n 1 --router --fresh');
    onTestFinished(down);
    await kv('dev kill router');
    const attached = await kv('dev');
    expect.soft(attached).not.toContain('the router serves');
    expect.soft(attached).toContain('kv dev start router');
    for (const line of ['dev --no-router', 'dev up -n 2 --no-router'])
      expect(await kv(line, 2)).toContain('has a router');
  });

  it('works without TLS while a context with TLS is selected', async () => {
    await kv('cert init --name prod');
    const printed = await kv('dev up -n 1 --fresh');
    const { listen } = recordedState(dir).nodes[0]!;
    expect(printed).toContain(`kv status -e ${listen}`);
    expect(await kv(`put k v -e ${listen}`)).not.toContain('context');
    expect(await kv('dev up --secure', 2)).toContain('was created without --secure');
    expect(await kv('dev up --secure --fresh', 73)).toContain('stop it before you use --fresh');
    await kv('dev down');
    expect(await kv('dev up --secure', 2)).toContain('kv help dev up');
  });
});
