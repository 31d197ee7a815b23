import { expect, it, onTestFinished } from 'vitest';
import { commandsOf, runScript } from '../../support/docs/page-commands.js';
import { Stage } from '../../support/processes/stage.js';

it("the README's local cluster serves a quorum while a node is down", async () => {
  const stage = new Stage();
  const dev = stage.kv(['dev']);
  onTestFinished(async () => {
    await dev.stop('SIGTERM');
    await stage.clear();
  });
  await dev.line(/serving until Ctrl-C/);

  const commands = (await commandsOf('README.md', 'try-it')).split('\n');
  const script = commands.map((command) => `${command}\necho " exit=$?"`).join('\n');
  const { stdout, stderr } = await runScript(stage, script);

  const failed = stdout.match(/exit=\d+/g)?.map((end) => end !== 'exit=0');
  expect(failed, stderr).toEqual(commands.map((command) => command.includes('# fails')));
  expect(stdout).toMatch(/^again exit=0\n$/m);
});
