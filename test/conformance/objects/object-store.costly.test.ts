import { describe, onTestFinished } from 'vitest';
import { DirectoryStore } from '../../../src/host/objects/directory-store.js';
import { openS3Store } from '../../../src/host/objects/s3-store.js';
import { FakeS3 } from '../../support/objects/fake-s3.js';
import { objectStoreSuite } from '../../support/objects/object-store-suite.js';
import { temporaryDir } from '../../support/temporary-dir.js';

describe('a directory', () => {
  objectStoreSuite(async () => new DirectoryStore(temporaryDir()));
});

describe('a bucket', () => {
  objectStoreSuite(async () => {
    const s3 = await FakeS3.start();
    onTestFinished(() => s3.close());
    s3.pageSize = 1;
    return openS3Store({ bucket: 'backups', prefix: '', endpoint: s3.endpoint, env: s3.env });
  });
});
