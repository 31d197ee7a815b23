import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { Contexts } from '../../../src/cli/security/contexts.js';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const PASSWORD = 'correct horse battery';
const stage = new WarmStage();
const config = join(stage.dir, '.config');
const certs = join(config, 'kv/certs/prod');
const tlsDir = join(stage.dir, 'tls');
let node: RealNode;

afterAll(() => stage.clear());

/** Runs a command line, checks its exit code and returns its output. */
async function kv(line: string, exit = 0): Promise<string> {
  const { code, stdout, stderr } = await stage.command(line.split(' '), {
    env: { KV_PASSWORD: PASSWORD },
  });
  expect(code, `${line}\n${stderr}`).toBe(exit);
  return stdout + stderr;
}

function onTerminal(line: string): TerminalSession {
  const env = `env -i PATH="$PATH" TERM=xterm HOME=${stage.dir}`;
  const session = new TerminalSession(`${env} node bin/run.js ${line}`);
  onTestFinished(() => session.end());
  return session;
}

const install = (): void => cpSync(join(certs, 'nodes/n1'), tlsDir, { recursive: true });

describe('a secure cluster', () => {
  it('is set up with the commands of the manual', async () => {
    await kv('cert init --name prod');
    await kv('cert node n1 n1.example.org 10.0.0.11');
    install();
    // Tests use free ports, so the node's real address replaces the usual ones.
    const contexts = new Contexts({ XDG_CONFIG_HOME: config });
    const saved = contexts.named('prod');
    node = await startNode(stage, 'n1', ['--init', '--tls-dir', tlsDir]);
    contexts.all.set('prod', { ...saved, endpoints: [node.ready.listen] });
    await contexts.save();
    expect(saved.endpoints).toEqual(['127.0.0.1:7400', 'n1.example.org:7400']);

    const session = onTerminal('user create app --role writer --namespace orders');
    for (const [prompt, response] of Object.entries({
      '[y/N]': 'y',
      'New password': PASSWORD,
      'Repeat it': PASSWORD,
    })) {
      await session.see(prompt);
      session.type(`${response}\r`);
    }
    expect(await session.see('END')).toContain('exit=0');
    expect(session.output).not.toContain(PASSWORD);

    await kv(
      `context add prod -e ${node.ready.listen} --ca ${certs}/ca.crt --cert ${certs}/users/admin.crt`,
    );
    await kv('context use prod');
    expect(await kv('status')).toMatch(/^prod [^]*security: required/);
  });

  it('gives the new user its own rights, not those of the context', async () => {
    expect(await kv('put k v -n orders --user app --json')).toContain('"context": "prod"');
    await kv('put k v --user app', 77);
  });

  it('lets the new user read nothing outside its namespace', async () => {
    await kv('put secret private');
    for (const command of ['get secret', 'scan', 'export'])
      expect(await kv(`${command} --user app`, 77)).not.toContain('private');
  });

  it('creates no namespace for a script', async () => {
    expect(await kv('user create bob --role reader -n ordrs --cert', 2)).toContain(
      'did you mean orders?',
    );
  });

  it('repeats the context in its advice', async () => {
    expect(await kv('get k -n nope --context prod', 2)).toContain(
      'kv namespace list --context prod',
    );
  });

  it('opens the dashboard after a password, and closes it at a refusal', async () => {
    const session = onTerminal('dashboard --user app');
    await session.see('Password for app:');
    session.type(`${PASSWORD}\r`);
    await session.see('prod @n1');
    session.type('q');
    await session.see('exit=0');
    const plain = onTerminal(`dashboard --context none -e ${node.ready.listen}`);
    expect(await plain.see('END')).toMatch(/requires TLS[^]*exit=77/);
  });

  it('serves at every step of a rotation, and then refuses the old authority', async () => {
    const old = join(stage.dir, 'old');
    cpSync(certs, old, { recursive: true });
    const reloads = (): number => node.process.stdout.split('loaded the certificates').length;
    await kv('cert rotate finish --yes', 2);
    for (const step of ['start', 'switch', 'finish']) {
      if (step === 'finish') await kv('cert rotate finish', 7);
      await kv(`cert rotate ${step} --yes`);
      const before = reloads();
      install();
      process.kill(node.process.pid, 'SIGHUP');
      await expect.poll(reloads, { timeout: 30_000 }).toBeGreaterThan(before);
      expect(await kv('get k -n orders')).toBe('v');
    }
    expect(await kv(`status --ca ${old}/ca.crt`, 77)).toContain('from another authority');
    expect(await kv(`status --cert ${old}/users/admin.crt`, 77)).toContain(
      'from another authority',
    );
  });

  it('keeps a context until it is replaced or removed', async () => {
    expect(await kv(`context add prod -e ${node.ready.listen}`, 2)).toContain('--replace');
    expect(await kv('context list')).toMatch(/\* +prod +yes +admin\.crt/);
    await kv('context remove prod');
    expect(await kv('context show', 2)).toContain('no context is selected');
  });
});
