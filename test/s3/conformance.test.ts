import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openS3Store } from '../../src/host/objects/s3-store.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { entriesOf, failureOf, putSample } from '../support/objects/contents.js';
import { S3_ENV } from '../support/objects/fake-s3.js';
import { objectStoreSuite } from '../support/objects/object-store-suite.js';
import { Stage } from '../support/processes/stage.js';
import { SERVERS, startServer, type S3Server } from './s3-server.js';

describe.each(SERVERS)('%s', (kind) => {
  const stage = new Stage();
  let server: S3Server;
  let opened = 0;
  beforeAll(async () => {
    server = await startServer(stage, kind);
  });
  afterAll(() => stage.clear());

  objectStoreSuite(() => server.open(`suite/${opened++}`));

  it('lists more than a page', async () => {
    const store = await server.open('many');
    const names = Array.from({ length: 1010 }, (_, i) => String(1000 + i));
    await eachAtOnce(names, 8, (name) => putSample(store, name, 0));
    expect((await entriesOf(store)).map(({ name }) => name)).toEqual(names);
  });

  it.each([
    ['bucket does not exist', { bucket: 'missing', env: S3_ENV }],
    [
      'credentials are wrong',
      { bucket: 'backups', env: { ...S3_ENV, AWS_SECRET_ACCESS_KEY: 'x' } },
    ],
  ])('says that the %s', async (cause, options) => {
    const store = await openS3Store({ prefix: 'p', endpoint: server.endpoint, ...options });
    expect(await failureOf(entriesOf(store))).toContain(cause);
  });
});
