import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AbsenceCheck } from '../../../../src/node/store/absence-check.js';
import { SHARD_FOLDER } from '../../../../src/node/store/store.js';
import { TreeUnderTest } from './hash-tree/tree-harness.js';
import { dataKeyOf } from './store-harness.js';

describe('a key that is absent from the index', () => {
  let under: TreeUnderTest;

  beforeEach(async () => {
    under = await TreeUnderTest.open();
    const { clock, store, hashTree } = under;
    const onDamage = store.reportIndexDamage.bind(store);
    store.checkAbsences(new AbsenceCheck({ clock, hashTree, onDamage }));
    for (const key of ['{t}a', '{t}b']) await under.apply({ key, ms: 5 });
  });
  afterEach(async () => {
    await under.hashTree.stop();
    await under.store.close();
  });

  /** Hides a key without an error, as a damaged table does. */
  function hide(key: string): void {
    under.disk.damage(SHARD_FOLDER, dataKeyOf(key), () => undefined);
  }

  /** Reads a key repeatedly during writes to its slot. */
  async function readDuringWrites(key: string): Promise<Set<string>> {
    const answers = new Set<string>();
    const write = async (): Promise<void> => {
      for (let ms = 10; ms < 200; ms++) await under.apply({ key: '{t}a', ms });
    };
    const read = async (): Promise<void> => {
      for (let i = 0; i < 50; i++) answers.add(await under.textOf(key));
    };
    await Promise.all([write(), read()]);
    return answers;
  }

  it('is missing if it was never written, even while its slot changes', async () => {
    expect(await readDuringWrites('{t}never')).toEqual(new Set(['(missing)']));
  });

  it('is not missing if it is hidden, even while its slot changes', async () => {
    hide('{t}b');
    expect(await readDuringWrites('{t}b')).toEqual(new Set(['(failed)']));
  });

  it('is not missing if it was hidden just after a check of its slot', async () => {
    expect(await under.textOf('{t}never')).toBe('(missing)');
    hide('{t}b');
    expect(await under.textOf('{t}b')).toBe('(failed)');
  });

  it('is not missing if a corrupt record keeps its slot from being checked', async () => {
    hide('{t}b');
    under.disk.damage(SHARD_FOLDER, dataKeyOf('{t}a'), (value) => value.fill(0, 4));
    expect(await under.textOf('{t}b')).toBe('(corrupt)');
  });

  it('is not missing if many hidden keys are read concurrently', async () => {
    const keys = Array.from({ length: 600 }, (_, i) => `k${i}`);
    await Promise.all(keys.map((key) => under.apply({ key, ms: 5 })));
    keys.forEach(hide);
    const answers = await Promise.all(keys.map((key) => under.textOf(key)));
    expect(new Set(answers)).toEqual(new Set(['(failed)']));
  });

  it('triggers a recheck of a large slot only after 1 ms per record', async () => {
    await Promise.all(Array.from({ length: 98 }, (_, i) => under.apply({ key: `{t}${i}`, ms: 5 })));
    expect(await under.textOf('{t}never')).toBe('(missing)');
    hide('{t}b');
    await under.scheduler.advance(99);
    expect(await under.textOf('{t}never')).toBe('(missing)');
    await under.scheduler.advance(2);
    expect(await under.textOf('{t}never')).toBe('(failed)');
  });
});
