import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { defined } from '../support/defined.js';
import { textOf } from '../support/docs/pages.js';
import { userEnv } from '../support/processes/installed-kv.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../support/processes/staged-process.js';
import { Network } from './network.js';
import { endOf, outputOf } from './sandbox.js';
import { commandsOf } from './site.js';
import { tool, VENV_BIN } from './tools.js';

const NODES = '127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403';
const EXAMPLE = 'python examples/python/example.py';
const APP = '--ca app/ca.crt --cert app/app.crt';
const OUTPUT = /^```text\n(.*?)^```$/ms.exec(textOf('docs/coding/grpc.md'))?.[1] ?? 'no output';

const stage = new Stage();
let network: Network | undefined;
let quickStart: string;
let withTls: string;

function shell(script: string): StagedProcess {
  if (network === undefined) throw new Error('there is no network');
  const env = {
    PATH: `${stage.dir}/bin:${VENV_BIN}:${process.env['PATH'] ?? ''}`,
    XDG_STATE_HOME: join(stage.dir, 'kv-secure'),
    PYTHONPATH: 'examples/python',
    PIP_DISABLE_PIP_VERSION_CHECK: '1',
  };
  return network.run(['bash', '-euo', 'pipefail', '-c', script], { env, cwd: stage.dir });
}

/** Runs one case of `client_cases.py`, which fails on a wrong result. */
async function runCase(name: string): Promise<void> {
  await outputOf(shell(`python client_cases.py ${name}`));
}

beforeAll(async () => {
  tool('python-grpc-tools-protoc');
  network = await Network.create(stage);
  mkdirSync(join(stage.dir, 'bin'));
  symlinkSync(join(ROOT, 'bin/run.js'), join(stage.dir, 'bin/kv'));
  symlinkSync(join(ROOT, 'node_modules'), join(stage.dir, 'node_modules'));
  for (const path of ['proto', 'examples'])
    cpSync(join(ROOT, path), join(stage.dir, path), { recursive: true });
  cpSync(join(ROOT, 'test/deploy/client_cases.py'), join(stage.dir, 'client_cases.py'));
  const plain = 'export XDG_STATE_HOME=~/.local/state';
  const commands = commandsOf('docs/coding/grpc.md#quick-start');
  quickStart = await outputOf(shell(`${plain}\nkv dev up\n${commands}`));
  withTls = await outputOf(shell(`${plain}\n${commandsOf('docs/coding/grpc.md#tls-and-logins')}`));
});

afterAll(async () => {
  if (network !== undefined) await shell('kv dev down').ended;
  await stage.clear();
});

describe('the Python example', () => {
  it('prints what the quick start shows', () => {
    expect(quickStart.slice(-OUTPUT.length)).toBe(OUTPUT);
    expect(withTls.slice(-OUTPUT.length)).toBe(OUTPUT);
  });

  it('logs in with a password, and passes over a node that is down', async () => {
    writeFileSync(join(stage.dir, 'password'), 'pässword: one', { mode: 0o600 });
    await outputOf(shell('kv user passwd app --new-password-file password'));
    const login = 'KV_PASSWORD=$(cat password)';
    const flags = `--ca app/ca.crt --user app 127.0.0.1:1 ${NODES}`;
    expect(await outputOf(shell(`${login} ${EXAMPLE} ${flags}`))).toBe(OUTPUT);
  });

  it.each([
    ['a wrong password', `--ca app/ca.crt --user app`, /^KV_FORBIDDEN: /],
    ['a missing role', `${APP} --namespace default`, /^KV_FORBIDDEN: .*writer/],
    ['a missing file', '--ca absent.crt --user app', /absent\.crt/],
    [
      'another authority',
      '--ca other/ca.crt --user app --timeout 0.5',
      /^KV_UNREACHABLE: .*verif/i,
    ],
  ])('reports %s in its last line, and no write that may have applied', async (_, flags, line) => {
    const other = '[ -d other ] || kv cert init --name other --authority other --no-use -q >&2';
    const end = await endOf(shell(`${other}; KV_PASSWORD=incorrect ${EXAMPLE} ${flags} ${NODES}`));
    expect(end).toMatchObject({ code: 1, stdout: '' });
    expect(end.stderr).not.toContain('Traceback');
    expect(end.stderr.trimEnd().split('\n').at(-1)).toMatch(line);
  });
});

it.each(['go', 'java'])('the %s example prints the same', { timeout: 400_000 }, async (name) => {
  const block = new RegExp(`cd examples/${name}\n[^\`]+`).exec(textOf('docs/coding/grpc.md'));
  const [enter, ...build] = defined(block?.[0]).trim().split('\n');
  const run = `${enter}\n${build.pop()}`;
  // Only the build needs the package registries, and this user's settings for them.
  const command = [
    'bash',
    '-euc',
    [`PATH=$PATH:${ROOT}/.cache/go/bin`, enter, ...build].join('\n'),
  ];
  await outputOf(
    stage.run(command, { env: { ...userEnv(), XDG_CONFIG_HOME: stage.dir }, cwd: stage.dir }),
  );
  expect(await outputOf(shell(run))).toBe(OUTPUT);
  const refused = await endOf(shell(run.replace('app.key', 'absent.key')));
  expect(refused).toMatchObject({ code: 1, stdout: '' });
  expect(refused.stderr).toMatch(/absent\.key.*\n$/);
});

// The last two cases kill nodes, and depend on their order.
describe('the Python client', () => {
  it.each([
    'keeps_bytes_and_tells_an_empty_value_from_none',
    'scans_the_largest_values',
    'applies_a_write_once_if_its_reply_is_lost',
    'reports_an_unknown_outcome_if_every_reply_is_lost',
    'loses_no_deposit_and_no_key_of_a_scan_when_its_node_dies',
    'reports_a_refused_write_without_a_quorum',
  ])('%s', runCase);
});
