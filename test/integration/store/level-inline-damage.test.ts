import { mkdtempSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { LevelStorage } from '../../../src/store/io/level/level-storage.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';

it('an inline lookup reports a truncated table as damage', async () => {
  const path = mkdtempSync(join(tmpdir(), 'kv-inline-'));
  const key = Uint8Array.of(1);
  const first = await LevelStorage.open(path, STORE_OPTIONS);
  await first.write([{ type: 'put', key, value: key }], { sync: true });
  await first.flush();
  await first.close();
  for (const name of readdirSync(path))
    if (name.endsWith('.ldb')) truncateSync(join(path, name), 9);
  const storage = await LevelStorage.open(path, STORE_OPTIONS);
  onTestFinished(async () => {
    await storage.close();
    rmSync(path, { recursive: true });
  });

  await expect(storage.getMany([key])).rejects.toBeInstanceOf(StoreDamage);
});
