import { mkdirSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shellBlocksOf } from '../../support/docs/pages.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

let stage: Stage;

beforeAll(() => {
  stage = new Stage();
});

afterAll(async () => {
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

it('the documented commands for starting a cluster by hand work', async () => {
  const bin = join(stage.dir, 'bin');
  mkdirSync(bin);
  symlinkSync(join(ROOT, 'bin/run.js'), join(bin, 'kv'));
  let commands = shellBlocksOf('docs/deployment.md')
    .filter(({ section }) => section.endsWith('#a-cluster-by-hand'))
    .flatMap(({ lines }) => lines)
    .join('\n');
  for (const port of ['7501', '7502', '7503'])
    commands = commands.replaceAll(port, String(await freePort()));

  const shell = ['bash', '-c', `cd "$HOME"\n${commands}\nwait`];
  const run = stage.run(shell, { env: { PATH: `${bin}:${process.env['PATH'] ?? ''}` } });
  const end = await run.ended;
  expect(run.stdout).toMatch(/^kv {2}HEALTHY {3}3 nodes: 3 up[^]*^hello written by [^]*^world/m);
  expect({ ...end, stderr: run.stderr }).toEqual({ code: 0, signal: null, stderr: '' });
});
