import type { ChangesOptions } from '../../../src/client/feed.js';
import type { ScanOptions } from '../../../src/client/scan.js';
import type { Sibling } from '../../../src/core/operations.js';
import type { StorageView } from '../../../src/core/views/storage-views.js';
import type { CommandCall, KeyChanges, KeyPage } from '../../../src/tui/source.js';
import { START_MS } from './fake-cluster.js';

const TIMES = {
  version: { ms: START_MS - 5000, logical: 0, writerHi: 0, writerLo: 1 },
  expiresAtMs: START_MS + 90_000,
};

const MIB = 1024 ** 2;

const STORAGE: StorageView = {
  ...{ node: 'n1', diskReserveBytes: 0, pinned: [], writesRefused: '' },
  shards: [
    {
      ...{ name: '0', memoryBytes: MIB, loadBytes: 3072 * MIB, writtenBytes: 0, sequence: 1 },
      ...{ gridComplete: true, rotten: { rotten: 0, unhealed: 0 } },
      log: {
        ...{ segments: 9, bytes: 4096 * MIB, neededBytes: 3072 * MIB, writtenBytes: 0 },
        ...{ indexedBytes: 0, movedBytes: 0, freedSegments: 0, freedBytes: 0 },
        ...{ stuckSegments: 0, stuckBytes: 0 },
      },
      levels: [{ level: 2, files: 4, bytes: 8 * MIB, readBytes: 0, writtenBytes: 0 }],
      scrub: {
        ...{ progress: 0.4, beganAtMs: START_MS, cycleMs: 86_400_000, endedRecords: 0 },
        ...{ records: 0, rotten: 0, unreadable: 0 },
      },
    },
  ],
  jobs: [
    {
      ...{ node: 'n1', kind: 'compact', state: 'running', beganAtMs: START_MS, tookMs: 0 },
      ...{ totalBytes: 0, doneBytes: 0, parts: 8, doneParts: 3, beforeBytes: 0, afterBytes: 0 },
      reason: '',
    },
  ],
};

/** The calls of a source that read keys and stores, and run commands. */
export class FakeCalls {
  /** The namespace `default`, with keys in Latin-1. A page examines 100 of them. */
  readonly stored = new Map<string, string | Uint8Array>([['user:1', 'Ada']]);
  /** The keys that have changed, in order. */
  readonly changed: string[] = [];
  pages = 0;
  plan = 'the plan\n';
  /** The commands that ran to their end. */
  readonly commands: string[] = [];
  refusal: Error | undefined;

  async namespaces(): Promise<readonly string[]> {
    return ['default', 'secret'];
  }

  async scan({ namespace, prefix, cursor }: ScanOptions): Promise<KeyPage> {
    if (namespace !== 'default') throw new Error('missing role: reader');
    this.pages += 1;
    const end = Number(cursor ?? 0) + 100;
    const entries = [...this.stored]
      .slice(end - 100, end)
      .filter(([key]) => key.startsWith(Buffer.from(prefix as Uint8Array).toString('latin1')))
      .map(([key, { length }]) => ({
        key: Buffer.from(key, 'latin1'),
        sizeBytes: length,
        ...TIMES,
      }));
    const progress = end / this.stored.size;
    return { entries, progress, cursor: progress < 1 ? String(end) : undefined };
  }

  async changes({ namespace, prefix, cursor }: ChangesOptions): Promise<KeyChanges> {
    if (namespace !== 'default') throw new Error('the feed is off');
    const changes = this.changed
      .slice(Number(cursor ?? Infinity))
      .filter((key) => key.startsWith(Buffer.from(prefix as Uint8Array).toString()))
      .map((key) => {
        const value = this.stored.get(key);
        return {
          key: Buffer.from(key),
          value: value === undefined ? value : Buffer.from(value),
          ...TIMES,
        };
      });
    return { changes, cursor: changes.length > 100 ? undefined : String(this.changed.length) };
  }

  async values(key: Uint8Array): Promise<readonly Sibling[]> {
    const value = this.stored.get(Buffer.from(key).toString('latin1'));
    return value === undefined ? [] : [{ value: Buffer.from(value), ...TIMES }];
  }

  async storage(): Promise<StorageView> {
    return STORAGE;
  }

  async requireOperator(): Promise<void> {
    if (this.refusal !== undefined) throw this.refusal;
  }

  async command({ id, args, print, confirm }: CommandCall): Promise<boolean> {
    const asks = /^node:(join|decommission|remove|replace)$/.test(id);
    if (asks || args.includes('--dry-run')) print(this.plan);
    if (asks) await confirm();
    this.commands.push([id, ...args].join(' '));
    return true;
  }
}
