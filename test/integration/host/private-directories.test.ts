import { chmodSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isOpenToOthers } from '../../../src/host/directories.js';
import { closeFolders } from '../../../src/node/security/io/private-folders.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const OPTIONS = { cacheBytes: 65_536, writeBufferBytes: 65_536, maxFileBytes: 1 << 20 };

/** Opens a store, and returns the distinct modes of its folders. */
async function modesOfStore(dataDir: string, umask: number): Promise<readonly number[]> {
  const before = process.umask(umask);
  onTestFinished(() => void process.umask(before));
  const disk = new LevelDisk(dataDir);
  await disk.lock();
  await (await disk.openStorage('shard-0', OPTIONS)).close();
  await (await disk.openLog('log-0')).close();
  await disk.unlock();
  return [
    ...new Set(readdirSync(dataDir).map((name) => statSync(join(dataDir, name)).mode & 0o777)),
  ];
}

it.each([
  ['the usual umask', { umask: 0o022, parent: 0o755 }, 0o700],
  ['the umask of the systemd unit', { umask: 0o027, parent: 0o750 }, 0o750],
  [
    'a volume with an fsGroup',
    { umask: 0o022, parent: 0o2777 },
    process.platform === 'linux' ? 0o750 : 0o700,
  ],
])(
  'a new data directory is closed to other accounts under %s',
  async (_, { umask, parent }, mode) => {
    const dataDir = join(temporaryDir(), 'node');
    chmodSync(join(dataDir, '..'), parent);
    expect(await modesOfStore(dataDir, umask)).toEqual([mode]);
    expect([statSync(dataDir).mode & 0o777, await isOpenToOthers(dataDir)]).toEqual([mode, false]);
  },
);

it('an open directory keeps its mode, but its new folders are closed', async () => {
  const dataDir = temporaryDir();
  chmodSync(dataDir, 0o755);
  expect(await modesOfStore(dataDir, 0o022)).toEqual([0o700]);
  expect(await isOpenToOthers(dataDir)).toBe(true);
});

it("a node closes its folders in a copied directory, and leaves what is not kv's", async () => {
  const dataDir = temporaryDir();
  const paths = ['meta', 'shard-0', 'log-0', 'audit', 'other', '.'].map((name) =>
    join(dataDir, name),
  );
  for (const path of paths) {
    mkdirSync(path, { recursive: true });
    chmodSync(path, 0o755);
  }

  await closeFolders(dataDir, new LogRecorder().logger('n1'));

  const modes = paths.map((path) => statSync(path).mode & 0o777);
  expect(modes).toEqual([0o750, 0o750, 0o750, 0o750, 0o755, 0o755]);
});
