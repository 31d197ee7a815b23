import { writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { Stage } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';

/** Throws from a timer once X is typed. */
const FAULT = `const read = process.stdin.read.bind(process.stdin);
process.stdin.read = (size) => {
  const typed = read(size);
  if (typed === 'X') setImmediate(() => { throw new Error('on purpose'); });
  return typed;
};`;

it('the local cluster outlives an unknown key and a failure of its dashboard', async () => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  writeFileSync(`${stage.dir}/fault.cjs`, FAULT);
  const session = new TerminalSession(
    `trap : INT; node -r ${stage.dir}/fault.cjs bin/run.js dev -n 1 --dir ${stage.dir}/dev`,
  );
  onTestFinished(() => session.end());
  await session.see('1 up');
  session.type('\x1b[1;5Q3');
  await session.see('view of n1');
  session.type('X');
  expect(await session.see('serving until Ctrl-C')).toContain('the dashboard failed: on purpose');
  const { stdout } = await stage.command(['dev', 'status', '--dir', `${stage.dir}/dev`, '--json']);
  const listen = /"listen": ?"(.+?)"/.exec(stdout)?.[1] ?? expect.fail(stdout);
  expect(await stage.command(['put', 'k', 'v', '-e', listen])).toMatchObject({ code: 0 });
  session.type('\x03');
  expect(await session.see('END')).toMatch(/exit=0[^]*\secho\s/);
}, 180_000);
