import { DEFAULT_NAMESPACE } from '../../src/core/metadata/namespaces.js';
import { tokenOf } from '../../src/core/ring/token.js';
import { encodeDataKey, type DataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import type { StorageOptions } from '../../src/env/storage.js';
import { loadNativeChecksum } from '../../src/host/native-checksum.js';
import { transientBytes } from '../../src/stdx/transient-bytes.js';
import type { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { loadNativeSnappy } from '../../src/host/native-snappy.js';
import { openStore, type OpenedStore } from '../../src/store/open-store.js';
import type { Store } from '../../src/store/store.js';
import { benchEnv } from '../storage/store.js';

/** Both must fit into the writer's queue. */
const IN_FLIGHT = { records: 4096, bytes: 8 * 2 ** 20 };
/** Earlier than any write of a client. */
const FILLED_MS = Date.UTC(2020, 0);

export interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface Filling {
  readonly count: number;
  readonly ms?: number;
  readonly namespace?: number;
}

/** Opens the store of a data directory in this process, as a node does. */
export async function openStoreIn(
  disk: LevelDisk,
  options?: StorageOptions,
): Promise<OpenedStore & { close(): Promise<void> }> {
  const env = benchEnv(disk);
  await Promise.all([loadNativeChecksum(env.log), loadNativeSnappy(env.log)]);
  const fail = (error: Error): never => {
    throw error;
  };
  const { store, hashTree, notes } = await openStore({ env, readiness: { fail }, options });
  const close = async (): Promise<void> => {
    await hashTree.stop();
    await store.close();
  };
  return { store, hashTree, notes, close };
}

export function inDefault(key: Uint8Array): DataKey {
  return { namespace: DEFAULT_NAMESPACE.id, token: tokenOf(key), key };
}

/** Writes `count` entries, several times as fast as a client can. */
export function fill(
  store: Store,
  { count, ms = FILLED_MS, namespace = DEFAULT_NAMESPACE.id }: Filling,
  entryOf: (n: number) => Entry,
): Promise<void> {
  const version = { ms, logical: 0, writerHi: 1, writerLo: 1 };
  return new Promise((resolve, reject) => {
    let [next, left] = [0, count];
    const put = (): void => {
      const { key, value } = entryOf(next++);
      const place = { namespace, token: tokenOf(key), key };
      const record = encodeRecord(
        encodeDataKey(place, transientBytes),
        { version, tombstone: false, value },
        transientBytes,
      );
      store.apply({ record, repair: false, priority: 'live', ...place }, (outcome) => {
        if (outcome.kind !== 'written') reject(new Error(`a put was ${outcome.kind}`));
        else if (--left === 0) resolve();
        else if (next < count) put();
      });
    };
    const width = Math.min(IN_FLIGHT.records, IN_FLIGHT.bytes / entryOf(0).value.length);
    while (next < Math.min(count, width)) put();
  });
}
