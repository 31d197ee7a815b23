import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';

const LAUNCH = fileURLToPath(new URL('../../../bin/launch.js', import.meta.url));

/** A listener that accepts nothing, so that the kernel drops dials once its backlog is full. */
const DEAF_SERVER = `
  const server = require('node:net').createServer();
  server.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
    require('node:fs').writeSync(1, String(server.address().port));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;

/** A command that ends with exit code 5 and leaves its dials behind, as gRPC does. */
const COMMAND = `
  require(process.argv[1]).launch(async () => {
    for (let dial = 0; dial < 8; dial++) require('node:net').connect(process.argv[2], '127.0.0.1');
    process.exitCode = 5;
  });`;

it('a finished command exits with its code although a dial is still unanswered', async () => {
  const server = spawn(process.execPath, ['-e', DEAF_SERVER]);
  onTestFinished(() => void server.kill('SIGKILL'));
  const port = String(await once(server.stdout, 'data'));
  const command = spawn(process.execPath, ['-e', COMMAND, LAUNCH, port]);
  onTestFinished(() => void command.kill('SIGKILL'));

  expect(await once(command, 'exit')).toEqual([5, null]);
});
