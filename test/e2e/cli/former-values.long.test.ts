import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';

const stage = new Stage();
const SCHEDULE = `backup schedule ${join(stage.dir, 'backups')}`;
let cluster: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 1);
  await kv('namespace create shop');
});
afterAll(() => stage.clear());

async function kv(line: string): Promise<CommandEnd> {
  const end = await stage.command(`${line} -e ${cluster.endpoints()}`.split(' '));
  expect(end, line).toMatchObject({ code: 0 });
  return end;
}

const json = async (line: string): Promise<unknown> =>
  JSON.parse((await kv(`${line} --json`)).stdout);

it.each([
  ['namespace alter shop --changes', '2d', '2s'],
  ['namespace alter shop --changes 1d --changes-size', '2GiB', '2MiB'],
  ['namespace alter shop --default-ttl', '2d', '2s'],
  ['cluster settings --hint-window', '2h', '2m'],
  ['cluster settings --tombstone-grace', '12d', '3d'],
  [`${SCHEDULE} --every 1d --keep`, '14', '1'],
  [`${SCHEDULE} --keep 7 --every`, '1d', '1h'],
])('%s warns a script that lowers it, and prints the former value', async (line, high, low) => {
  await kv(`${line} ${high} -q --yes`);
  const { stdout, stderr } = await kv(`${line} ${low}`);
  expect(stdout).toContain(`changed from ${high} to ${low}`);
  expect(stderr).toContain('warning: changing');
  expect((await kv(`${line} ${high}`)).stderr).not.toContain('warning: changing');
});

it('-q hides that warning only with --yes, and JSON has it with the former settings', async () => {
  const alter = 'namespace alter shop --changes';
  await kv(`${alter} 2d`);
  expect((await kv(`${alter} 1d -q`)).stderr).toContain('from 2d to 1d');
  expect((await kv(`${alter} 1h -q --yes`)).stderr).toBe('');
  expect(await json(`${alter} off`)).toMatchObject({
    result: { previous: { changesMs: 3_600_000 } },
    warnings: [{ code: 'KV_SETTING_DELETES' }],
  });
});

it('a terminal is asked before a feed shrinks, and changes nothing without a yes', async () => {
  await kv('namespace alter shop --changes 2d');
  const alter = `'${process.execPath}' bin/run.js namespace alter shop --changes 2s -e ${cluster.endpoints()}`;
  const session = new TerminalSession(`${alter}; echo "first=$?"; ${alter}`);
  onTestFinished(() => session.end());
  await session.see(/from 2d to 2s[^]*\[y\/N\]/);
  session.type('\r');
  await session.see(/first=7[^]*\[y\/N\]/);
  session.type('y\r');
  await session.see('changes changed from 2d to 2s');
});

it.each([
  ['namespace alter shop --changes', '2d', '2s -q'],
  ['namespace alter shop --changes', '2d', 'off --json'],
  ['namespace alter shop --changes 1d --changes-size', '2GiB', '2MiB --quiet'],
  ['namespace alter shop --default-ttl', '2d', '1h'],
  ['cluster settings --hint-window', '2h', '2m'],
  ['cluster settings --tombstone-grace', '12d', '3d'],
  [`${SCHEDULE} --keep 7 --every`, '1d', '6h'],
  [`${SCHEDULE} --every 1d --keep`, '14', '1 --no-input'],
])('%s %s, then %s, only warns a terminal', async (line, high, low) => {
  await kv(`${line} ${high} --yes`);
  const lower = `'${process.execPath}' bin/run.js ${line} ${low} -e ${cluster.endpoints()}`;
  const session = new TerminalSession(`${lower}; echo "code=$?"`);
  onTestFinished(() => session.end());
  await session.see(/changing[^]*code=0/);
});

it.each([
  ['stream limit', ['8MiB', '9MiB'], { limitBytesPerSecond: 9 * 2 ** 20 }],
  ['cluster heal --after', ['30m', '1h'], { enabled: true, afterMs: 3_600_000 }],
  ['namespace alter shop --limit', ['5/s', '9/s'], { limit: { count: 9 } }],
  [`${SCHEDULE} --every 1d --keep`, ['20', '30'], { schedule: { keep: 30 } }],
])('%s prints the former value as text and as JSON', async (line, [first, second], previous) => {
  await kv(`${line} ${first}`);
  expect((await kv(`${line} ${second}`)).stdout).toMatch(
    RegExp(`from .*${first}.* to .*${second}`),
  );
  expect(await json(`${line} ${first}`)).toMatchObject({ result: { previous } });
});

it('a plan and a context name the former value too', async () => {
  await kv('put k v');
  const plan = 'node set-rack n1=zone-a --dry-run';
  expect(await json(plan)).toMatchObject({
    result: { previous: { racks: { n1: expect.any(String) as string } } },
  });
  await kv('context add one --use');
  expect((await kv('context add one --replace')).stdout).not.toContain('changed');
  expect((await stage.command(['context', 'use', 'none'])).stdout).toContain('from one to none');
});
