import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();
let cluster: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 1);
});
afterAll(() => stage.clear());

async function kv(line: string): Promise<string> {
  const end = await stage.command(`${line} -e ${cluster.endpoints()}`.split(' '));
  expect(end).toMatchObject({ code: 0 });
  return end.stdout;
}

it('an export without -n keeps the file that it replaces', async () => {
  const file = join(stage.dir, 'shop.csv');
  await kv('namespace create shop');
  await kv('put -n shop k v');
  for (let run = 0; run < 2; run++) await kv(`export -n shop -o ${file}`);
  expect(existsSync(`${file}.replaced`)).toBe(false);
  const whole = readFileSync(file, 'utf8');
  expect(await kv(`export -o ${file} --json`)).toContain('KV_EXPORT_SHRANK');
  await kv(`export -o ${file}`);
  expect(readFileSync(`${file}.replaced`, 'utf8')).toBe(whole);
});

it('a schedule without --keep keeps as many backups as before', async () => {
  const schedule = `backup schedule ${join(stage.dir, 'backups')} --every`;
  await kv(`${schedule} 1d --keep 30`);
  expect(await kv(`${schedule} 12h`)).toContain('newest 30');
  expect(await kv(`${schedule} 12h --keep 2`)).toContain('newest 2');
  expect(await kv(`${schedule} 1d`)).toContain('newest 7');
});
