import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';
import { openTunnel } from './hidden-cluster.js';

const PASSWORD = 'PLANTED horse battery';
const stage = new Stage();
const history = join(stage.dir, 'kv/history');
const certs = join(stage.dir, '.config/kv/certs/prod');
const nodes: RealNode[] = [];

const at = (node = 0): string => `--context prod -e ${nodes[node]!.ready.listen}`;
const kv = (line: string, stdin?: string): Promise<CommandEnd> =>
  stage.command(line.split(' '), { stdin, env: { KV_PASSWORD: PASSWORD } });

/** Opens a shell, and returns a function that types keys and waits for the screen's last lines. */
function openShell(flags = ''): (keys: string, end: RegExp) => Promise<string> {
  const env = `env -i PATH="$PATH" TERM=xterm HOME=${stage.dir} XDG_STATE_HOME=${stage.dir}`;
  const session = new TerminalSession(`${env} node bin/run.js shell ${at()} ${flags}`);
  onTestFinished(() => session.end());
  return (keys, end) => {
    session.type(keys);
    return session.see(new RegExp(`${end.source}\\s*$`));
  };
}

async function bundle(flags: string): Promise<CommandEnd & { names: string; text: string }> {
  const file = join(stage.dir, 'bundle.tar.gz');
  const end = await kv(`debug bundle ${file} ${flags}`);
  expect(end.code, end.stderr).toBe(0);
  const tar = (mode: string): string =>
    execFileSync('tar', [mode, file], { encoding: 'utf8', maxBuffer: 1e8 });
  return { ...end, names: tar('-tzf'), text: tar('-xOzf') };
}

async function start(number: number, how: readonly string[]): Promise<void> {
  const name = `n${number + 1}`;
  nodes[number] = await startNode(stage, name, [...how, '--tls-dir', join(certs, 'nodes', name)]);
}

async function untilHealthy(): Promise<void> {
  expect((await kv(`status --until healthy --nodes 3 ${at()}`)).code).toBe(0);
}

/** Kills n1 until the end of the test. */
async function killFirst(): Promise<void> {
  await nodes[0]!.process.kill();
  onTestFinished(async () => {
    await start(0, ['--join', nodes[2]!.ready.listen]);
    await untilHealthy();
  });
}

beforeAll(async () => {
  await kv('cert init --name prod');
  for (const number of [0, 1, 2]) {
    await kv(`cert node n${number + 1} 127.0.0.1`);
    await start(number, nodes[0] === undefined ? ['--init'] : ['--join', nodes[0].ready.listen]);
  }
  await untilHealthy();
  const password = join(stage.dir, 'password');
  writeFileSync(password, PASSWORD, { mode: 0o600 });
  const lines = [
    'namespace create shop',
    'put "a b" é -n shop',
    `user create app --role admin --new-password-file ${password}`,
  ];
  const { code, stderr } = await kv(`shell ${at()}`, lines.join('\n'));
  expect(code, stderr).toBe(0);
}, 180_000);

afterAll(() => stage.clear());

it('a script keeps its namespace and level, and stops at the first failure', async () => {
  const lines = [
    'namespace create books',
    'use books',
    'CONSISTENCY LOCAL_QUORUM',
    'put "a b" é',
    'kv get a\\ b',
    'use',
    'get "a b" -n default',
    'version',
  ];
  const end = await kv(`shell ${at()}`, `\uFEFF${lines.join('\r\n')}`);
  expect(end.stdout, end.stderr).toMatch(/\né\nprod\/books local-quorum\n$/);
  expect([end.code, end.stderr]).toEqual([3, expect.stringContaining('line 7 of standard input')]);
});

it('the commands of a shell share one connection', async () => {
  const tunnel = await openTunnel(nodes[0]!.client);
  onTestFinished(tunnel.close);
  const script = 'put a 1\nget a\nstatus\nstorage show\nscan';
  const end = await kv(
    `shell --context prod -e 127.0.0.1:${tunnel.endpoint.port} --dial-timeout 1m`,
    script,
  );
  expect([end.code, tunnel.dials()], end.stderr).toEqual([0, 1]);
});

it('a bundle respects --metrics-access', async () => {
  const { ready, process } = await startNode(stage, 'm1', [
    '--init',
    '--metrics-access',
    'certificate',
  ]);
  onTestFinished(() => process.kill());
  const { names, stderr } = await bundle(`--context none -e ${ready.listen}`);
  expect(names).not.toContain('metrics.txt');
  expect(stderr).toContain('--metrics-access');
});

it('no command takes the rest of a script for its data or its confirmation', async () => {
  const lines = ['put k', 'import -', 'namespace drop shop', 'shop', 'shell', 'exists "a b"'];
  const end = await kv(`shell ${at()} -n shop --keep-going -o ndjson`, lines.join('\n'));
  expect(end.stderr.match(/(?<=exited with )\d+/g)).toEqual(['2', '2', '7', '2', '2']);
  expect(end.stdout).toContain('"command":"exists"');
  expect(end.code).toBe(2);
});

it('commands prompt and stop inside the shell, and the history holds no answers', async () => {
  rmSync(history, { force: true });
  const type = openShell();
  await type('', /prod\/default quorum>/);
  await type('user create ana --role admin\r', /New password for ana:/);
  await type(`${PASSWORD}\r`, /Repeat it:/);
  await type(`${PASSWORD}\r`, /quorum>/);
  await type('namespace drop shop\r', /type\s+shop:/);
  await type('\x03', /nothing was done\n.*quorum>/);
  await type('events -f\r', /events -f[^]*user\s+ana\s+is\s+created[^]*/);
  await type('\x03', /quorum>/);
  await type('use sh', /use sh/);
  await type('\t', /use shop/);
  await type('\rconsistency ONE\rdelete', /shop one> delete/);
  await type('\x03', /one>/);
  expect(await type('\x04', /exit=0[^]*END/)).not.toContain('PLANTED');
  expect(readFileSync(history, 'utf8')).toBe(
    'user create ana --role admin\nnamespace drop shop\nevents -f\nuse shop \nconsistency ONE\n',
  );
});

it('a script that keeps going writes nothing after a failed use', async () => {
  const lines = ['use stagign', "put stray 'a", "b'", 'use default', 'exists stray'];
  const end = await kv(`shell ${at()} --keep-going`, lines.join('\n'));
  expect(end.stderr.match(/(?<=^line )\d+/gm)).toEqual(['1', '2', '5']);
});

it('a paste arrives whole, and ends at its first error', async () => {
  const type = openShell();
  await type('', /quorum>/);
  await type("put pasted 'a\tb\rdelete pasted\r'\r", /written[^]*quorum>/);
  await type('\x1b[200~use stagign\rdelete pasted\r\x1b[201~', /dropped the next 1 line\n.*>/);
  await type('get pasted --hex\r', /\n6109620a64656c657465207061737465640a\n.*>/);
});

it('a bundle holds no key, value or secret that the cluster has seen', async () => {
  const lines = [
    'security audit --data all --keys plain',
    'namespace create locks --mode serial',
    'put {PLANTED}k PLANTED -n locks',
    'add {PLANTED}k 1 -n locks',
    'get PLANTED -n PLANTED',
    'whoami --user PLANTED',
    'repair --key PLANTED',
    'scan PLANTED',
    ...Array.from({ length: 100 }, () => 'put PLANTED PLANTED'),
  ];
  await kv(`shell ${at()} --keep-going`, lines.join('\n'));
  const { names, text, stdout } = await bundle(`${at()} --user app`);
  expect(stdout).toContain('from 3 of 3 nodes');
  expect(names.match(/nodes\/n\d\/(metrics.txt|settings.json|events.json)/g)).toHaveLength(9);
  expect(text).toContain('"missing": []');
  expect(text).toMatch(/^kv_cluster_health/m);
  expect(
    text.match(/.*(PLANTED|504c414e544544|UExBTlRFR|PRIVATE KEY|"salt"|"secret").*/g),
  ).toBeNull();
});

it('the shell asks for its password once, and outlives its node', async () => {
  const type = openShell('--user app -n shop');
  await type('', /Password for app:/);
  await type(`${PASSWORD}\r`, /shop quorum>/);
  await killFirst();
  await type('get "a b"\r', /now connected to n[23]\né\n.*quorum>/);
});

it('a bundle needs no quorum, and names the dead and hung nodes', async () => {
  await killFirst();
  nodes[1]!.process.signal('SIGSTOP');
  // These hooks run in reverse order, so n2 continues before n1 starts.
  onTestFinished(() => nodes[1]!.process.signal('SIGCONT'));
  const { names, stdout, stderr } = await bundle(at(2));
  expect(stdout).toContain('from 1 of 3 nodes');
  expect(stderr.match(/(?<=warning: )n\d/g)?.sort()).toEqual(['n1', 'n2']);
  expect(names).toMatch(/status.json[^]*n3\/metrics.txt/);
});
