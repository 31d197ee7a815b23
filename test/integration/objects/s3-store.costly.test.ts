import dns from 'node:dns';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import type { ObjectStore } from '../../../src/host/objects/object-store.js';
import { upload } from '../../../src/host/objects/s3-operations.js';
import { S3Requests } from '../../../src/host/objects/s3-requests.js';
import { openS3Store } from '../../../src/host/objects/s3-store.js';
import {
  collect,
  entriesOf,
  failureOf,
  holds,
  MIB,
  putSample,
  sample,
} from '../../support/objects/contents.js';
import { FakeS3, type S3Fault } from '../../support/objects/fake-s3.js';
import { unusedAddress } from '../../support/processes/unused-address.js';

const SLOW_DOWN = { status: 503, code: 'SlowDown' };
const PATIENT = { timeout: 60_000 };
let s3: FakeS3;
let store: ObjectStore;

function open(options: Partial<Parameters<typeof openS3Store>[0]> = {}): Promise<ObjectStore> {
  const limits = { baseMs: 0.1, silenceMs: 30_000 };
  return openS3Store({
    bucket: 'backups',
    prefix: 'p',
    endpoint: s3.endpoint,
    env: s3.env,
    limits,
    ...options,
  });
}

/** Gives each of the next requests of that kind one fault. */
function inject(operation: string, ...faults: S3Fault[]): void {
  s3.fault = (request) => (request.operation === operation ? faults.shift() : undefined);
}

const count = (operation: string): number =>
  s3.requests.filter((one) => one.operation === operation).length;

beforeEach(async () => {
  s3 = await FakeS3.start();
  store = await open();
  return () => s3.close();
});

it.each([
  [503, 'SlowDown', 10, /^KV_IO_FAILED.*fewer requests/],
  [500, 'InternalError', 10, /^KV_IO_FAILED.*keeps failing/],
  [400, 'BadDigest', 10, /^KV_IO_FAILED.*damaged/],
  [403, 'RequestTimeTooSkewed', 10, /^KV_IO_FAILED.*clock/],
  [400, 'EntityTooLarge', 1, /^KV_IO_FAILED.*refused/],
  [404, 'NoSuchBucket', 1, /^KV_CONFIG_INVALID.*bucket does not exist/],
  [403, 'SignatureDoesNotMatch', 2, /^KV_CONFIG_INVALID.*credentials are wrong/],
  [400, 'ExpiredToken', 2, /^KV_CONFIG_INVALID.*expired/],
  [403, 'AccessDenied', 2, /^KV_CONFIG_INVALID.*policy/],
])('reports %i %s after %i attempts, without the text of the server', async (...row) => {
  const [status, code, attempts, cause] = row;
  s3.fault = () => ({ status, code });
  for (const work of [
    () => putSample(store, 'a', 1),
    () => store.read('a', collect),
    () => entriesOf(store, 'a'),
    () => store.remove(['a']),
  ]) {
    const line = await failureOf(work());
    expect(line).toMatch(cause);
    expect(line).toContain(`s3://backups/p/a at ${s3.endpoint}: `);
    expect(line).not.toMatch(/\n|testsecret/);
    expect(s3.requests.splice(0)).toHaveLength(attempts);
  }
});

it('names an endpoint that is down, has no TLS or is not S3', async () => {
  const at = async (endpoint: string): Promise<string> =>
    failureOf(entriesOf(await open({ endpoint })));
  expect(await at(`http://${await unusedAddress()}`)).toMatch(/^KV_IO_FAILED.*ECONNREFUSED/);
  expect(await at(s3.endpoint.replace('http', 'https'))).toMatch(/^KV_CONFIG_INVALID.*scheme/);
  s3.fault = () => 'html';
  expect(await at(s3.endpoint)).toContain('not from S3');
  expect(await failureOf(putSample(store, 'a', 1))).toContain('not from S3');
});

it.each([
  ['PutObject', 100, 4],
  ['UploadPart', 33 * MIB, 8],
])('repeats only the %s that was refused, changed or cut', async (operation, bytes, requests) => {
  inject(operation, SLOW_DOWN, 'flip', 'cut');
  await putSample(store, 'a', bytes);
  expect(await holds(store, 'a', bytes)).toBe(true);
  expect([count(operation), count('GetObject')]).toEqual([requests, 1]);
});

it('repeats a request whose response has status 200, but holds an error or no result', async () => {
  const [xml, error] = ['<?xml version="1.0"?>\n', '<Error><Code>InternalError</Code></Error>'];
  const ok = (body: string): S3Fault => ({ status: 200, body });
  const bodies = [error, `${error}\n`, ` \n${xml}  ${error}\r\n`, '', ' \n ', `${xml}  `];
  inject('CompleteMultipartUpload', ...bodies.map(ok), ok('<CompleteMultipartUploadResult><K'));
  await putSample(store, 'a', 9 * MIB);
  expect([s3.objects.has('p/a'), count('CompleteMultipartUpload')]).toEqual([true, 8]);
  inject('ListObjectsV2', ok(`${error}\n`));
  expect(await entriesOf(store)).toHaveLength(1);
  inject('DeleteObject', ok(`${error}\n`));
  await store.remove(['a']);
  expect(s3.objects.size).toBe(0);
});

it.each([
  [400, 'KMS.DisabledException', 'encryption key'],
  [400, 'KMS.ThrottlingException', 'fewer requests'],
  [400, 'ServerSideEncryptionConfigurationNotFoundError', 'refused'],
  [400, 'RequestTimeout', 'too slowly'],
  [400, 'IllegalLocationConstraintException', 'AWS_REGION'],
  [403, 'AllAccessDisabled', 'account'],
  [403, 'SecondLevelDomainForbidden', '--s3-addressing virtual'],
  [409, 'ConditionalRequestConflict', 'try again'],
  [501, 'NotImplemented', 'does not offer'],
])('names %i %s, and does not blame the endpoint', async (status, code, cause) => {
  s3.fault = () => ({ status, code });
  const line = await failureOf(putSample(store, 'a', 1));
  expect(line).toContain(`(${status} ${code})`);
  expect(line).toContain(cause);
  expect(line).not.toContain('endpoint');
});

it('names the bucket in the host if it is asked to', async () => {
  // The requests run in this thread, where every name leads to the local server.
  const { lookup } = dns;
  const local = (_name: string, ...rest: [object, () => void]) => lookup('127.0.0.1', ...rest);
  const spy = vi.spyOn(dns, 'lookup').mockImplementation(local as typeof lookup);
  for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
  vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', 'true');
  onTestFinished(() => {
    spy.mockRestore();
    vi.unstubAllEnvs();
  });
  const endpoint = s3.endpoint.replace('127.0.0.1', 'localhost');
  const job = { action: 'write', key: 'a', signal: new AbortController().signal };
  for (const addressing of [undefined, 'virtual'] as const) {
    const requests = new S3Requests({ bucket: 'backups', endpoint, addressing }, job);
    await upload(requests, { bytes: 1, chunks: [sample(1)] });
  }
  const hosts = s3.requests.map(({ key, headers }) => `${headers.host?.split(':')[0]} ${key}`);
  expect(hosts).toEqual(['localhost a', 'backups.localhost a']);
});

it('completes an upload whose last response is lost', async () => {
  inject('CompleteMultipartUpload', 'cut');
  await putSample(store, 'a', 9 * MIB);
  expect(await holds(store, 'a', 9 * MIB)).toBe(true);
});

it.each(['absent', 'older'])(
  'fails an upload that the server lost: the object is %s',
  async (name) => {
    await putSample(store, 'older', 9 * MIB);
    inject('CompleteMultipartUpload', { status: 404, code: 'NoSuchUpload' });
    expect(await failureOf(putSample(store, name, 9 * MIB))).toContain('has lost the upload');
  },
);

it('removes the parts of a failed upload, and those that a killed writer left', async () => {
  s3.uploads.set('killed', { key: 'p/a', parts: [] }).set('other', { key: 'p/ab', parts: [] });
  inject('UploadPart', { status: 507, code: 'Full' });
  expect(await failureOf(putSample(store, 'a', 9 * MIB))).toContain('bucket is full');
  expect([...s3.uploads.keys(), ...s3.objects.keys()]).toEqual(['other']);
});

it('uploads without the right to list uploads', async () => {
  inject('ListMultipartUploads', { status: 403, code: 'AccessDenied' });
  await putSample(store, 'a', 9 * MIB);
  expect(s3.objects.has('p/a')).toBe(true);
});

it('takes few bytes ahead of a server that hangs, and can be cancelled', async () => {
  s3.fault = ({ operation }) => (operation === 'UploadPart' ? 'hang' : undefined);
  let taken = 0;
  function* chunks(): Iterable<Uint8Array> {
    for (const chunk = sample(MIB); taken < 256; taken++) yield chunk;
  }
  const abort = new AbortController();
  const writing = store.write('a', { bytes: 256 * MIB, chunks: chunks() }, abort.signal);
  await expect.poll(() => count('UploadPart') >= 3 && taken >= 32, PATIENT).toBe(true);
  await entriesOf(store);
  abort.abort(new Error('enough'));
  await expect(writing).rejects.toThrow('enough');
  expect(taken).toBe(32);
  await expect.poll(() => s3.uploads.size, PATIENT).toBe(0);
});

it('resumes a download for as long as it advances', async () => {
  s3.objects.set('p/a', sample(4 * MIB));
  inject('GetObject', ...Array<S3Fault>(12).fill('cut'));
  expect(await holds(store, 'a', 4 * MIB)).toBe(true);
  expect(s3.requests.at(-1)?.headers.range).toMatch(/^bytes=4\d{6}-$/);
  s3.fault = () => 'cut';
  expect(await failureOf(store.read('a', collect))).toMatch(/^KV_IO_FAILED.*was cut/);
});

it('never joins two versions of an object', async () => {
  s3.fault = () => {
    s3.objects.set('p/a', Buffer.alloc(MIB, s3.requests.length));
    return s3.requests.length === 1 ? 'cut' : undefined;
  };
  expect(await failureOf(store.read('a', collect))).toMatch(/^KV_IO_FAILED.*replaced/);
});

it('gives up a connection that falls silent before or within a response', async () => {
  s3.objects.set('p/a', sample(MIB));
  inject('GetObject', 'stall', 'hang');
  expect(await holds(await open({ limits: { baseMs: 1, silenceMs: 400 } }), 'a', MIB)).toBe(true);
});

it("takes a redirect's region, but never its host", async () => {
  const other = await FakeS3.start();
  onTestFinished(() => other.close());
  const headers = { location: other.endpoint, 'x-amz-bucket-region': 'eu-west-2' };
  inject('PutObject', { status: 301, code: 'PermanentRedirect', headers });
  for (const name of ['a', 'b']) await putSample(store, name, 1);
  expect(s3.requests.map((one) => one.headers.authorization?.split('/')[2])).toEqual([
    'us-east-1',
    'eu-west-2',
    'eu-west-2',
  ]);
  s3.fault = () => ({ status: 307, code: 'TemporaryRedirect', headers });
  expect(await failureOf(entriesOf(store))).toContain('bucket is elsewhere');
  expect(other.requests).toEqual([]);
});

it('refuses names that could select another host or bucket', async () => {
  for (const bucket of ['', '..', 'a/b', 'a@b', 'arn:aws:s3:::b', 'b--az1--x-s3', 'b--op-s3'])
    expect(await failureOf(open({ bucket }))).toMatch(/^KV_USAGE/);
  for (const prefix of ['..', 'a/../b', 'a//b', 'a/.'])
    expect(await failureOf(open({ prefix }))).toMatch(/^KV_USAGE/);
});

it('lists and removes more than a page, without the marker of the folder', async () => {
  const names = Array.from({ length: 1001 }, (_, i) => String(1000 + i));
  for (const name of ['', ...names]) s3.objects.set(`p/${name}`, Buffer.alloc(0));
  inject('ListObjectsV2', 'cut');
  expect((await entriesOf(store)).map(({ name }) => name)).toEqual(names);
  await store.remove(names);
  expect([...s3.objects.keys()]).toEqual(['p/']);
});
