import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { defined } from '../support/defined.js';
import { textOf } from '../support/docs/pages.js';
import { userEnv } from '../support/processes/installed-kv.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../support/processes/staged-process.js';
import { Network } from './network.js';
import { endOf, outputOf } from './sandbox.js';
import { commandsOf } from './site.js';

const OUTPUT = /^```text\n(ana .*?)^```$/ms.exec(textOf('docs/coding/grpc.md'))?.[1] ?? 'no output';

const stage = new Stage();
let network: Network | undefined;
let quickStart: string;

function shell(script: string): StagedProcess {
  const env = {
    PATH: `${stage.dir}/bin:${stage.dir}/venv/bin:${process.env['PATH'] ?? ''}`,
    XDG_STATE_HOME: join(stage.dir, 'kv-secure'),
  };
  return defined(network).run(['bash', '-euo', 'pipefail', '-c', script], { env, cwd: stage.dir });
}

/** Only a build needs the package registries, and this user's settings for them. */
async function build(...lines: readonly string[]): Promise<void> {
  const env = { ...userEnv(), XDG_CONFIG_HOME: stage.dir };
  await outputOf(stage.run(['bash', '-euc', lines.join('\n')], { env, cwd: stage.dir }));
}

beforeAll(async () => {
  network = await Network.create(stage);
  mkdirSync(join(stage.dir, 'bin'));
  symlinkSync(join(ROOT, 'bin/run.js'), join(stage.dir, 'bin/kv'));
  symlinkSync(join(ROOT, 'node_modules'), join(stage.dir, 'node_modules'));
  for (const path of ['proto', 'examples', 'clients'])
    cpSync(join(ROOT, path), join(stage.dir, path), { recursive: true });
  const plain = 'export XDG_STATE_HOME=~/.local/state';
  const commands = commandsOf('docs/coding/grpc.md#quick-start');
  const install = defined(/^pip .*/m.exec(commands)?.[0]);
  await build('python3 -m venv venv', '. venv/bin/activate', install);
  quickStart = await outputOf(shell(`${plain}\nkv dev up\n${commands.replace(install, '')}`));
  await outputOf(shell(`${plain}\n${commandsOf('docs/coding/grpc.md#tls-and-logins')}`));
}, 400_000);

afterAll(async () => {
  if (network !== undefined) await shell('kv dev down').ended;
  await stage.clear();
});

it('pip installs the Python client into a new environment, where the quick start runs', () => {
  expect(quickStart).toMatch(/\n1\n$/);
});

it.each(['go', 'java'])(
  'the %s example prints what the guide shows, also if replies are lost',
  { timeout: 400_000 },
  async (name) => {
    const block = new RegExp(`cd examples/${name}\n[^\`]+`).exec(textOf('docs/coding/grpc.md'));
    const [enter = '', ...steps] = defined(block?.[0]).trim().split('\n');
    const run = `${enter}\n${steps.pop()}`;
    await build(`PATH=$PATH:${ROOT}/.cache/go/bin`, enter, ...steps);
    expect(await outputOf(shell(run))).toBe(OUTPUT);

    const proxy = shell(`exec python ${join(ROOT, 'test/deploy/lossy_proxy.py')}`);
    const address = await proxy.line(/^127\./);
    expect(await outputOf(shell(run.replace('127.0.0.1:7401', address)))).toBe(OUTPUT);
    await proxy.line(/^lost 3$/);

    const refused = await endOf(shell(run.replace('app.key', 'absent.key')));
    expect(refused).toMatchObject({ code: 1, stdout: '' });
    expect(refused.stderr).toMatch(/absent\.key.*\n$/);
  },
);
