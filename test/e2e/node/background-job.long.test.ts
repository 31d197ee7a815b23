import { expect, it, onTestFinished } from 'vitest';
import { Stage } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';

it.each(['> /dev/null 2>&1', ''])(
  'a node that started with "%s &" while echo was off leaves it on when it is killed',
  async (redirection) => {
    const stage = new Stage();
    onTestFinished(() => stage.clear());
    const ready = `${stage.dir}/ready`;
    const flags = `--init --listen 127.0.0.1:0 --data-dir ${stage.dir}/n1 --ready-file ${ready}`;
    // A shell's line editor turns echo off at the prompt, and on again for each command.
    const session = new TerminalSession(
      `stty -echo; node bin/run.js node start ${flags} <&0 ${redirection} &
      until test -s ${ready}; do read -rt 0.1; done; stty echo; kill $!; wait $!`,
    );
    onTestFinished(() => session.end());
    expect(await session.see('END')).toMatch(/exit=(?:0|143)[^]*\secho\s/);
  },
  120_000,
);

it('so does a background command that the signal itself ends', async () => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const pipe = `${stage.dir}/pipe`;
  // Opening the pipe waits until the import reads it.
  const session = new TerminalSession(
    `set -m; mkfifo ${pipe}; stty -echo; node bin/run.js import ${pipe} --dry-run &
    exec 3> ${pipe}; stty echo; kill $!; wait $!`,
  );
  onTestFinished(() => session.end());
  expect(await session.see('END')).toMatch(/exit=143[^]*\secho\s/);
}, 120_000);
