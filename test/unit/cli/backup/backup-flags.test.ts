import { expect, it } from 'vitest';
import { specOf } from '../../../../src/cli/backup/backup-flags.js';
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
