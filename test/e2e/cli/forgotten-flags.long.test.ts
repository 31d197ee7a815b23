import { existsSync, readFileSync, writeFileSync } from 'node:fs';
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

it('an export that shrinks twice keeps both old files', async () => {
  const file = join(stage.dir, 'few.jsonl');
  const whole = 'x'.repeat(10_000);
  writeFileSync(file, whole);
  await kv('namespace create few');
  await kv('put -n few k v');
  for (let run = 0; run < 2; run++) {
    await kv(`export -n few -o ${file}`);
    const few = readFileSync(file, 'utf8');
    const warned = await kv(`export -o ${file} --json`);
    expect(readFileSync(`${file}.replaced`, 'utf8') === whole).toBe(true);
    expect(readFileSync(`${file}.replaced.2`, 'utf8')).toBe(few);
    expect(warned).toContain('few.jsonl.replaced.2');
  }
  expect(existsSync(`${file}.replaced.3`)).toBe(false);
});

it('a schedule without --keep keeps as many backups as before', async () => {
  const schedule = `backup schedule ${join(stage.dir, 'backups')} --every`;
  await kv(`${schedule} 1d --keep 30`);
  await kv('backup schedule --off');
  expect(await kv(`${schedule} 2d`)).toContain('newest 30');
  expect(await kv(`${schedule} 12h --keep 2`)).toContain('newest 2');
  expect(await kv('backup schedule --at 03:00')).toContain('every 12h, keeping the newest 2');
});
