import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { busyPorts } from '../../../src/cli/dev/ports.js';
import type { CommandEnd, Stage } from '../processes/stage.js';
import { ROOT } from '../processes/staged-process.js';
import { shellBlocksOf } from './pages.js';

/** Returns a free client port whose peer and HTTP ports are also free. */
async function freePort(): Promise<number> {
  for (;;) {
    const port = 12_000 + Math.floor(Math.random() * 15_000);
    const busy = await busyPorts({ client: port, peer: port + 1000, http: port + 2000 });
    if (busy.length === 0) return port;
  }
}

/** Returns the commands of some sections, with a free port in place of each one on the pages. */
export async function commandsOf(...sections: readonly string[]): Promise<string> {
  let commands = sections
    .flatMap((name) =>
      shellBlocksOf(name.replace(/#.*/, '')).filter(({ section }) => section === name),
    )
    .flatMap(({ lines }) => lines)
    .join('\n');
  for (const address of new Set(commands.match(/127\.0\.0\.1:\d+/g)))
    commands = commands.replaceAll(address, `127.0.0.1:${await freePort()}`);
  return commands;
}

/** Runs a script with `kv` on its path, and then stops its background jobs. */
export async function runScript(stage: Stage, script: string): Promise<CommandEnd> {
  const bin = join(stage.dir, 'bin');
  mkdirSync(bin);
  symlinkSync(join(ROOT, 'bin/run.js'), join(bin, 'kv'));
  const env = { PATH: `${bin}:${process.env['PATH'] ?? ''}` };
  const shell = stage.run(['bash', '-c', `cd "$HOME"\n${script}\nkill $(jobs -p)\nwait`], { env });
  return { ...(await shell.ended), stdout: shell.stdout, stderr: shell.stderr };
}
