import { describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import type { LogFigures } from '../../../../src/core/views/log-views.js';
import { damageAlerts } from '../../../../src/node/alerts/alerts.js';

const WHOLE = { rotten: 0, unhealed: 0, unreadable: 0 };

const LOG: LogFigures = {
  ...{ segments: 3, bytes: 9_000, neededBytes: 5_000, writtenBytes: 9_000, indexedBytes: 200 },
  ...{ movedBytes: 0, freedSegments: 0, freedBytes: 0, stuckSegments: 0, stuckBytes: 0 },
  ...{ migration: undefined, rebuilt: undefined },
};

const messages = (damage: Parameters<typeof damageAlerts>[0]['damage']): readonly string[] =>
  damageAlerts({ name: 'n3', damage }).map(
    ({ severity, code, message }) => `${severity} ${code} ${message}`,
  );

describe('damage alerts', () => {
  it('are not raised for an intact store', () => {
    expect(messages(WHOLE)).toEqual([]);
    expect(damageAlerts({ name: 'n3', damage: WHOLE, log: LOG })).toEqual([]);
  });

  it('warn about healed corrupt records, because the disk may be failing', () => {
    expect(messages({ rotten: 12, unhealed: 0, unreadable: 0 })).toEqual([
      'warn KV_ROTTEN_COPIES found 12 corrupt records in the last day, now healed: check its disk, and replace it if this recurs',
    ]);
  });

  it('collapse into one when a damaged index has stopped the node', () => {
    const damage = { rotten: 1, unhealed: 1, unreadable: 1 };
    expect(damageAlerts({ name: 'n3', damage, notReadyReason: 'why' })).toMatchObject([
      { code: 'KV_STORE_UNREADABLE', message: 'stopped serving: why' },
    ]);
  });

  it('are more severe while some records are not healed', () => {
    expect(messages({ rotten: 1, unhealed: 1, unreadable: 0 })[0]).toMatch(
      /^bad KV_ROTTEN_COPIES found 1 corrupt record in the last day, 1 not healed yet:/,
    );
    const many = STORE_LIMITS.corruptRemembered;
    expect(messages({ rotten: many, unhealed: 2, unreadable: 0 })[0]).toContain(
      `found at least ${many}`,
    );
  });

  it('report damaged log segments and the disk space they hold', () => {
    const log = { ...LOG, stuckSegments: 2, stuckBytes: 96 * 1024 * 1024 };
    expect(damageAlerts({ name: 'n3', damage: WHOLE, log })).toMatchObject([
      {
        ...{ severity: 'warn', code: 'KV_SEGMENTS_STUCK', node: 'n3' },
        message:
          'cannot free 2 segments of its log (96 MiB) because of damage: check its disk, and replace it if this recurs',
        hints: ['kv storage show --node n3'],
      },
    ]);
  });

  it('advise a restart to rebuild the index only if the log has all values', () => {
    const unreadable = { ...WHOLE, unreadable: 1 };
    const textOf = (log: LogFigures): string | undefined =>
      damageAlerts({ name: 'n3', damage: unreadable, log })[0]?.message;
    expect(textOf(LOG)).toMatch(/disk, then restart it to rebuild its index from the record log$/);
    expect(textOf({ ...LOG, migration: { leftBytes: 1, waitsFor: '' } })).toMatch(/accept-loss$/);
  });

  it('report unreadable parts separately', () => {
    expect(messages({ rotten: 0, unhealed: 0, unreadable: 2 })).toEqual([
      'bad KV_STORE_UNREADABLE cannot read 2 parts of its store: check its disk, then replace the node, or restart it with --accept-loss',
    ]);
  });
});
