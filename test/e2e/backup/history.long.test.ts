import { randomBytes } from 'node:crypto';
import { afterAll, expect, it } from 'vitest';
import { FakeS3, S3_ENV } from '../../support/objects/fake-s3.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const BUCKET = 's3://backups/prod';
const s3 = await FakeS3.start();

class BucketStage extends Stage {
  override kv(args: readonly string[]): ReturnType<Stage['kv']> {
    return super.kv(args, { env: { KV_S3_ENDPOINT: s3.endpoint, ...S3_ENV } });
  }
}

const stage = new BucketStage();

afterAll(async () => {
  await stage.clear();
  await s3.close();
});

it('restores one tag from a bucket, to a moment before a compaction and a kill', async () => {
  const cluster = await RealCluster.start(stage, 1);
  const kv = async (line: string): Promise<string> => {
    const endpoint = /^backup (list|delete)/.test(line) ? [] : ['-e', cluster.endpoints()];
    const { code, stdout, stderr } = await stage.command([...line.split(' '), ...endpoint]);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const schedule = `backup schedule ${BUCKET} --every 300d --history 24h`;
  expect(await kv(`${schedule} --dry-run`)).toMatch(/history 1d.*data disk.*nothing was changed/s);
  expect(await kv('backup schedule')).toContain('no backups are scheduled');
  expect(await kv(schedule)).toContain('every moment of the last 1d');
  await cluster.until('n1', ({ backup }) => backup?.last !== undefined);

  const client = cluster.client();
  await client.put('{bob}:balance', '7');
  const { version } = await client.put('{ann}:balance', '100');
  const at = new Date(version.ms).toISOString();
  for (let i = 0; i < 12; i++) await client.put('noise', randomBytes(900_000));
  await client.put('{ann}:balance', '0');
  await client.close();
  await kv('compact');
  await cluster.node('n1').process.kill();
  await cluster.restart('n1');

  await kv(`backup create ${BUCKET}`);
  const [, from = '', to = ''] =
    /from (\S+) to (\S+)/.exec(await kv(`backup list ${BUCKET}`)) ?? [];
  expect([from <= at, at <= to]).toEqual([true, true]);
  const choice = `-n default --as before --at ${at} --tag ann --temp-dir ${stage.dir}`;
  expect(await kv(`restore ${BUCKET} ${choice}`)).toContain('restored 1 key');
  expect(await kv('get -n before {ann}:balance')).toBe('100');

  const [scheduled = ''] = /\d{8}-\S+/.exec(await kv(`backup list ${BUCKET}`)) ?? [];
  const refused = await stage.command(['backup', 'delete', BUCKET, scheduled, '--yes']);
  expect(refused.code).toBe(6);
  expect(refused.stderr).toContain('the history of 1d needs');
  expect(await kv(`backup delete ${BUCKET} ${scheduled} --yes --accept-gap`)).toContain('deleted');
});
