import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { shellBlocksOf, textOf } from '../../support/docs/pages.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(async () => {
  await stage.clear();
});

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** Returns a free client port whose peer and HTTP ports are also free. */
async function freePort(): Promise<number> {
  for (;;) {
    const port = 12_000 + Math.floor(Math.random() * 15_000);
    const needed = await Promise.all([port, port + 1000, port + 2000].map(isFree));
    if (!needed.includes(false)) return port;
  }
}

/** Returns the commands of a section, with a free port in place of each one on the page. */
async function commandsOf(page: string, anchor: string): Promise<string> {
  let commands = shellBlocksOf(page)
    .filter(({ section }) => section === `${page}#${anchor}`)
    .flatMap(({ lines }) => lines)
    .join('\n');
  for (const address of new Set(commands.match(/127\.0\.0\.1:\d+/g)))
    commands = commands.replaceAll(address, `127.0.0.1:${await freePort()}`);
  return commands;
}

async function run(script: string): Promise<CommandEnd> {
  const bin = join(stage.dir, 'bin');
  mkdirSync(bin);
  symlinkSync(join(ROOT, 'bin/run.js'), join(bin, 'kv'));
  const env = { PATH: `${bin}:${process.env['PATH'] ?? ''}` };
  const shell = stage.run(['bash', '-c', `cd "$HOME"\n${script}\nwait`], { env });
  return { ...(await shell.ended), stdout: shell.stdout, stderr: shell.stderr };
}

it('the documented commands for starting a cluster by hand work', async () => {
  const end = await run(await commandsOf('docs/deployment.md', 'a-cluster-by-hand'));
  expect(end.stdout).toMatch(/^kv {2}HEALTHY {3}3 nodes: 3 up[^]*^hello written by [^]*^world/m);
  expect(end).toMatchObject({ code: 0, signal: null, stderr: '' });
});

it("the README's first commands and its program work", async () => {
  const commands = await commandsOf('README.md', 'start-a-cluster');
  // The page leaves the first node and the commands on the default address.
  const first = /--join (\S+)/.exec(commands)?.[1] ?? '';
  const program = /^```js\n([^]*?)^```/m.exec(textOf('README.md'))?.[1] ?? '';
  writeFileSync(join(stage.dir, 'hello.mjs'), program);
  mkdirSync(join(stage.dir, 'node_modules'));
  symlinkSync(ROOT, join(stage.dir, 'node_modules/kv'));

  const { stdout, stderr } = await run(
    `export KV_NODE_LISTEN=${first} KV_ENDPOINTS=${first}\n${commands}\nnode hello.mjs\nkill %1 %2 %3`,
  );
  expect(stdout, stderr).toMatch(
    /HEALTHY[^]*^hello written by [^]*^world[^]*3 nodes x 128 vnodes[^]*0 failed[^]*^world$/m,
  );
});
