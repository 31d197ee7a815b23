import { expect, it } from 'vitest';
import { specOf } from '../../../../src/cli/backup/backup-flags.js';
import { backupCallFromMessage } from '../../../../src/rpc/wire/backup-message.js';
import { gatherSettings } from '../../../../src/server/settings/gather-settings.js';

const ENDPOINT = 'http://127.0.0.1:9000';

it('sends the endpoint only with a bucket', () => {
  const flags = { 's3-endpoint': ENDPOINT };
  expect(specOf('/a', flags).s3Endpoint).toBeUndefined();
  expect(specOf('/a', { to: 's3://bucket/kv/', ...flags })).toMatchObject({
    to: 's3://bucket/kv',
    s3Endpoint: ENDPOINT,
  });
});

it("the command and the node refuse -n, unless the others' data is accepted", () => {
  const flags = { namespace: ['public'] };
  expect(() => specOf('/a', flags)).toThrow('--with-other-data');
  const order = specOf('/a', { 'with-other-data': true, ...flags });
  const schedule = { order, everyMs: 60_000, offsetMs: 0, keep: 1 };
  for (const request of [
    { action: 'create', order },
    { action: 'schedule', schedule },
  ]) {
    expect(() => backupCallFromMessage(request)).toThrow('--with-other-data');
    expect(backupCallFromMessage({ withOtherData: true, ...request })).toMatchObject(request);
  }
});

it.each([
  's3:/bucket',
  's3a://id:a/secret@bucket',
  's3://host:9000/bucket',
  's3://id:secret@bucket',
])('refuses %s, and repeats no secret', (dir) => {
  expect(() => specOf(dir, {})).toThrow(/^(?!.*secret).*s3:\/\/BUCKET\/PREFIX/);
});

it("a node takes the commands' variable unless it has its own, and repeats no secret", () => {
  const endpointOf = (env: Record<string, string>) =>
    gatherSettings({ flags: {}, env, file: undefined })['s3-endpoint']?.value;
  expect(endpointOf({ KV_S3_ENDPOINT: `${ENDPOINT}/` })).toBe(ENDPOINT);
  expect(endpointOf({ KV_S3_ENDPOINT: 'bad', KV_NODE_S3_ENDPOINT: ENDPOINT })).toBe(ENDPOINT);
  expect(() => endpointOf({ KV_S3_ENDPOINT: 'http://id:secret@host' })).toThrow('//***@host');
});
