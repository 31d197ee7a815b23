import { beforeEach, describe, expect, it } from 'vitest';
import { DATA_KEYS, decodeDataKey } from '../../../src/core/version/data-key.js';
import { DELTAS, STATE_KEY } from '../../../src/node/store/hash-tree/tree-keys.js';
import { SHARD_FOLDER } from '../../../src/node/store/store.js';
import { MARKERS } from '../../../src/node/store/system-keys.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from './booted-cluster.js';

let cluster: BootedCluster;

beforeEach(async () => {
  cluster = await BootedCluster.of(3, 75);
  for (const key of ['k', 'forgotten'])
    await cluster.execute('n1', { kind: 'put', key, value: 'v', level: 'all' });
  await hearSequences();
});

/** Each node hears how far the others are. */
async function hearSequences(): Promise<void> {
  await cluster.scheduler.advance(10_000);
}

/** Starts n2 after something was done to its disk; what it has lost is accepted. */
async function startAfter(damage: () => void): Promise<void> {
  cluster.kill('n2');
  damage();
  cluster.startOptions = { acceptLoss: true };
  await cluster.start('n2');
  cluster.startOptions = {};
}

/** A batch in the middle of the log is gone. */
function loseBatch(): void {
  const { disk } = cluster.machine('n2');
  const markers = disk.keys(SHARD_FOLDER, MARKERS);
  disk.damage(SHARD_FOLDER, markers[markers.length >> 1]!, () => undefined);
}

function loseAll(): void {
  cluster.machine('n2').disk.loseFolder(SHARD_FOLDER);
}

/** Takes a copy from a node, as if its delete had been forgotten there; its hash grid is made again without it. */
async function forget(name: string, key: string): Promise<void> {
  const { disk } = cluster.machine(name);
  cluster.kill(name);
  for (const dataKey of disk.keys(SHARD_FOLDER, DATA_KEYS))
    if (utf8Decode(decodeDataKey(dataKey).key) === key)
      disk.damage(SHARD_FOLDER, dataKey, () => undefined);
  disk.damage(SHARD_FOLDER, STATE_KEY, () => undefined);
  await cluster.start(name);
}

async function reads(name: string, key: string, level: string): Promise<boolean> {
  const result = await cluster.execute(name, { kind: 'get', key, level });
  return result.kind === 'read' && result.found;
}

describe('a node that went on without what it had lost', () => {
  beforeEach(async () => {
    for (const name of ['n1', 'n3']) await forget(name, 'forgotten');
    await startAfter(loseBatch);
  });

  it('answers no read before the range is back, so that nothing deleted is found again', async () => {
    for (const level of ['one', 'quorum']) {
      expect(await reads('n2', 'forgotten', level)).toBe(false);
      expect(await reads('n2', 'k', level)).toBe(true);
    }
    const failure = await cluster.failure(reads('n2', 'k', 'all'));
    expect(failure.message).toContain('have not brought back yet what this node has lost');
    await cluster.scheduler.advance(60_000);
    expect(await reads('n1', 'k', 'all')).toBe(true);
  });

  it('answers a read at one while no other owner is alive', async () => {
    for (const name of ['n1', 'n3']) cluster.kill(name);
    await cluster.until(() => ['n1', 'n3'].every((name) => cluster.sees('n2', name) === 'down'));
    expect(await reads('n2', 'k', 'one')).toBe(true);
  });
});

it('a node that has lost all and a copy that cannot be read elsewhere do not wait for each other', async () => {
  cluster.kill('n3');
  const { disk } = cluster.machine('n3');
  disk.damage(SHARD_FOLDER, disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!, (record) => {
    record[record.length - 5]! ^= 1;
    return record;
  });
  // Hashes that were computed before would be equal to those of the others.
  disk.damage(SHARD_FOLDER, STATE_KEY, () => undefined);
  await startAfter(loseAll);
  await cluster.start('n3');
  await cluster.scheduler.advance(120_000);
  for (const key of ['k', 'forgotten']) expect(await reads('n2', key, 'all')).toBe(true);
});

describe('a node that loses its store again', () => {
  const put = { kind: 'put', key: 'after', value: 'v', level: 'all' } as const;

  it('is taken for no old disk image, however often the loss is accepted', async () => {
    for (let i = 0; i < 3; i++) {
      await startAfter(loseAll);
      await cluster.execute('n2', put);
      await hearSequences();
    }
  });

  it.each([
    ['as it is kept now', 'begun 2\n'],
    ['as it was kept without a count', 'begun\n'],
  ])('is taken for none either when the acceptance was cut off, %s', async (_, left) => {
    await startAfter(loseBatch);
    await cluster.execute('n2', put);
    await hearSequences();
    await startAfter(() => {
      const { disk } = cluster.machine('n2');
      for (const key of [MARKERS, DELTAS].flatMap((range) => disk.keys(SHARD_FOLDER, range)))
        disk.damage(SHARD_FOLDER, key, () => undefined);
      void disk.replaceFile('loss', utf8Encode(left));
    });
    await cluster.execute('n2', put);
  });

  it('has accepted one loss when that was cut off and done again, and is taken for none after the next', async () => {
    const { disk } = cluster.machine('n2');
    await startAfter(loseBatch);
    // All was done but to say so.
    await startAfter(() => void disk.replaceFile('loss', utf8Encode('begun 1\n')));
    expect(await disk.readFile('loss')).toEqual(utf8Encode('done 1\n'));
    await cluster.execute('n2', put);
    await hearSequences();
    await startAfter(loseAll);
    await cluster.execute('n2', put);
  });
});
