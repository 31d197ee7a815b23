import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsOf, runScript } from '../../support/docs/page-commands.js';
import { textOf } from '../../support/docs/pages.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

it("the README's first commands and its program work", async () => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const commands = await commandsOf('README.md', 'start-a-cluster');
  // The page leaves the first node and the commands on the default address.
  const first = /--join (\S+)/.exec(commands)?.[1] ?? '';
  const program = /^```js\n([^]*?)^```/m.exec(textOf('README.md'))?.[1] ?? '';
  writeFileSync(join(stage.dir, 'hello.mjs'), program);
  mkdirSync(join(stage.dir, 'node_modules'));
  symlinkSync(ROOT, join(stage.dir, 'node_modules/kv'));

  const { stdout, stderr } = await runScript(
    stage,
    `export KV_NODE_LISTEN=${first} KV_ENDPOINTS=${first}\n${commands}\nnode hello.mjs\nkill %1 %2 %3`,
  );
  expect(stdout, stderr).toMatch(
    /HEALTHY[^]*^hello written by [^]*^world[^]*3 nodes x 128 vnodes[^]*0 failed[^]*^world$/m,
  );
});
