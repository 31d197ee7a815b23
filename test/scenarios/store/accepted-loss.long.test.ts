import { beforeEach, describe, expect, it } from 'vitest';
import { DATA_KEYS, decodeDataKey } from '../../../src/core/version/data-key.js';
import { loseStore } from '../../../src/sim/faults/data-loss.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { STATE_KEY } from '../../../src/store/hash-tree/tree-keys.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { loseSegment } from '../../support/store/lost-segment.js';

let cluster: BootedCluster;

beforeEach(async () => {
  cluster = await BootedCluster.of(3, 75);
  for (const key of ['k', 'forgotten'])
    await cluster.execute('n1', { kind: 'put', key, value: 'v', level: 'all' });
  await receiveSequences();
});

/** Waits until the nodes have gossiped their sequence numbers. */
async function receiveSequences(): Promise<void> {
  await cluster.scheduler.advance(10_000);
}

/** Stops n2, damages its disk and restarts it with `--accept-loss`. */
async function startAfter(damage: () => void): Promise<void> {
  await cluster.run(cluster.drain('n2'));
  damage();
  cluster.startOptions = { acceptLoss: true };
  await cluster.start('n2');
  cluster.startOptions = {};
}

function loseBatch(): void {
  loseSegment(cluster.machine('n2').disk);
}

function loseAll(): void {
  loseStore(cluster.machine('n2').disk);
}

/**
 * Removes a record from a node, as if it had been deleted and its tombstone purged. Forces a
 * rebuild of the hash tree.
 */
async function forget(name: string, key: string): Promise<void> {
  const { disk } = cluster.machine(name);
  // After a crash, the start would restore both keys from the record log.
  await cluster.run(cluster.drain(name));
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

describe('a node that accepted data loss', () => {
  beforeEach(async () => {
    for (const name of ['n1', 'n3']) await forget(name, 'forgotten');
    await startAfter(loseBatch);
  });

  it('serves no reads until the range is recovered, so deleted keys stay deleted', async () => {
    for (const level of ['one', 'quorum']) {
      expect(await reads('n2', 'forgotten', level)).toBe(false);
      expect(await reads('n2', 'k', level)).toBe(true);
    }
    const failure = await cluster.failure(reads('n2', 'k', 'all'));
    expect(failure.message).toContain('lost data in this range and has not recovered it yet');
    await cluster.scheduler.advance(60_000);
    expect(await reads('n1', 'k', 'all')).toBe(true);
  });

  it('serves a read at level one while no other owner is alive', async () => {
    for (const name of ['n1', 'n3']) cluster.kill(name);
    await cluster.until(() => ['n1', 'n3'].every((name) => cluster.sees('n2', name) === 'down'));
    expect(await reads('n2', 'k', 'one')).toBe(true);
  });
});

it('recovery of a lost store does not deadlock with a corrupt record on another node', async () => {
  await cluster.run(cluster.drain('n3'));
  const { disk } = cluster.machine('n3');
  disk.damage(SHARD_FOLDER, disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!, (record) => {
    record[record.length - 5]! ^= 1;
    return record;
  });
  // Force a rebuild, because the stored hashes would still match the other nodes.
  disk.damage(SHARD_FOLDER, STATE_KEY, () => undefined);
  await startAfter(loseAll);
  await cluster.start('n3');
  await cluster.scheduler.advance(120_000);
  for (const key of ['k', 'forgotten']) expect(await reads('n2', key, 'all')).toBe(true);
});

describe('a node that loses its store again', () => {
  const put = { kind: 'put', key: 'after', value: 'v', level: 'all' } as const;

  it('is never mistaken for an old disk image', async () => {
    for (let i = 0; i < 3; i++) {
      await startAfter(loseAll);
      await cluster.execute('n2', put);
      await receiveSequences();
    }
  });

  it.each([
    ['with a loss count on disk', 'begun 2\n'],
    ['with no loss count on disk', 'begun\n'],
  ])('is not mistaken for an old image after an interrupted reset, %s', async (_, left) => {
    await startAfter(loseBatch);
    await cluster.execute('n2', put);
    await receiveSequences();
    await startAfter(() => {
      // The store has no trace of its sequence, as after a reset that deleted the markers.
      loseAll();
      void cluster.machine('n2').disk.replaceFile('loss', utf8Encode(left));
    });
    await cluster.execute('n2', put);
  });

  it('counts a retried reset as one loss, and is admitted after the next loss', async () => {
    const { disk } = cluster.machine('n2');
    await startAfter(loseBatch);
    // The reset finished but was not recorded as done.
    await startAfter(() => void disk.replaceFile('loss', utf8Encode('begun 1\n')));
    expect(await disk.readFile('loss')).toEqual(utf8Encode('done 1\n'));
    await cluster.execute('n2', put);
    await receiveSequences();
    await startAfter(loseAll);
    await cluster.execute('n2', put);
  });
});
