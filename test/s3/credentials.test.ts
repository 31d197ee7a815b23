import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import type { ObjectStore } from '../../src/host/objects/object-store.js';
import { openS3Store } from '../../src/host/objects/s3-store.js';
import { entriesOf, failureOf } from '../support/objects/contents.js';
import { FakeS3, S3_ENV } from '../support/objects/fake-s3.js';
import { temporaryDir } from '../support/temporary-dir.js';

let s3: FakeS3;
beforeEach(async () => {
  s3 = await FakeS3.start();
  return () => s3.close();
});

function open(variables: NodeJS.ProcessEnv): Promise<ObjectStore> {
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, ...rest } = S3_ENV;
  const env = { ...rest, AWS_REGION: 'eu-west-2', ...variables };
  return openS3Store({ bucket: 'backups', prefix: '', endpoint: s3.endpoint, env });
}

const lastKey = (): string | undefined =>
  /Credential=(\w+)/.exec(s3.requests.at(-1)?.headers.authorization ?? '')?.[1];

function expire(key: string): void {
  s3.fault = () => (lastKey() === key ? { status: 400, code: 'ExpiredToken' } : undefined);
}

function fileWith(text: string): string {
  const path = join(temporaryDir(), 'file');
  writeFileSync(path, text);
  return path;
}

/** Plays STS, a container's agent and an instance's metadata service. It issues KEY1, KEY2 ... */
async function roleService(lifeMs: number): Promise<string> {
  let issued = 0;
  const server = createServer(({ method, url = '' }, response) => {
    if (method === 'PUT' || url.endsWith('credentials/')) return void response.end('name');
    const Expiration = new Date(Date.now() + lifeMs).toISOString();
    const fields = {
      AccessKeyId: `KEY${++issued}`,
      SecretAccessKey: 's',
      Token: 't',
      SessionToken: 't',
      Expiration,
    };
    const xml = Object.entries(fields).map(([name, value]) => `<${name}>${value}</${name}>`);
    const call = 'AssumeRoleWithWebIdentity';
    return void response.end(
      method === 'GET'
        ? JSON.stringify(fields)
        : `<${call}Response><${call}Result><Credentials>${xml.join('')}</Credentials></${call}Result></${call}Response>`,
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const ROLES = {
  'web identity': (url: string) => ({
    AWS_ENDPOINT_URL_STS: url,
    AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/kv',
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('token'),
  }),
  container: (url: string) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url }),
  instance: (url: string) => ({
    AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
    AWS_EC2_METADATA_DISABLED: 'false',
  }),
};

it.each(Object.entries(ROLES))(
  'keeps the credentials of the %s role until S3 refuses them',
  async (_, role) => {
    const store = await open(role(await roleService(6 * 3_600_000)));
    for (let i = 0; i < 2; i++) await entriesOf(store);
    expect([lastKey(), s3.requests[0]?.headers['x-amz-security-token']]).toEqual(['KEY1', 't']);
    expire('KEY1');
    await entriesOf(store);
    expect(lastKey()).toBe('KEY2');
  },
);

it('renews credentials before they expire', async () => {
  const store = await open(ROLES.container(await roleService(50_000)));
  await entriesOf(store);
  const first = lastKey();
  await expect.poll(() => entriesOf(store).then(lastKey), { timeout: 30_000 }).not.toBe(first);
});

it('reads a file of credentials again once S3 refuses them', async () => {
  const profile = (key: string): string =>
    `[default]\r\naws_access_key_id=${key}\r\naws_secret_access_key=s\r\n`;
  const file = fileWith(`\uFEFF${profile('OLD')}`);
  const store = await open({ AWS_SHARED_CREDENTIALS_FILE: file });
  await entriesOf(store);
  writeFileSync(file, profile('NEW'));
  expire('OLD');
  await entriesOf(store);
  expect(lastKey()).toBe('NEW');
});

it('sends nothing without credentials, and does not quote their source', async () => {
  const store = await open({
    AWS_CONFIG_FILE: fileWith('[default]\ncredential_process=echo hidden >&2 && false'),
  });
  const line = await failureOf(entriesOf(store));
  expect(line).toMatch(/^KV_CONFIG_INVALID.*found no credentials/);
  expect(line).not.toContain('hidden');
  expect(s3.requests).toEqual([]);
});
