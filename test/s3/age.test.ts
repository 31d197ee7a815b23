import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { encryptedStore } from '../../src/host/objects/encrypted-store.js';
import { newKeyLine, readKeyFile } from '../../src/host/objects/key-file.js';
import { openS3Store } from '../../src/host/objects/s3-store.js';
import { collect, failureOf, MIB, putSample, sample } from '../support/objects/contents.js';
import { FakeS3 } from '../support/objects/fake-s3.js';
import { temporaryDir } from '../support/temporary-dir.js';
import { TOOLS_ENV } from './s3-server.js';

const run = (program: string, args: string[], input?: Buffer): Buffer =>
  execFileSync(program, args, { env: TOOLS_ENV, input, stdio: 'pipe', maxBuffer: 32 * MIB });

it.each([
  ['kv', newKeyLine],
  ['age-keygen', () => run('age-keygen', [])],
])('age decrypts our objects with a key from %s, but cannot forge one', async (_, newKey) => {
  const s3 = await FakeS3.start();
  onTestFinished(() => s3.close());
  const file = join(temporaryDir(), 'key');
  writeFileSync(file, newKey(), { mode: 0o600 });
  const bucket = await openS3Store({
    bucket: 'backups',
    prefix: '',
    endpoint: s3.endpoint,
    env: s3.env,
  });
  const store = encryptedStore(bucket, await readKeyFile(file));
  for (const bytes of [0, 1, 65_536, 65_537, 17 * MIB]) {
    await putSample(store, 'a', bytes);
    expect(run('age', ['-d', '-i', file], s3.objects.get('a')).equals(sample(bytes))).toBe(true);
  }
  s3.objects.set('a', run('age', ['-e', '-i', file], sample(999)));
  expect(await failureOf(store.read('a', collect))).toMatch(/^KV_BACKUP_DAMAGED/);
});
