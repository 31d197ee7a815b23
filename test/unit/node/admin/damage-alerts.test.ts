import { describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import type { LogFigures } from '../../../../src/core/views/log-views.js';
import { damageAlerts } from '../../../../src/node/admin/alerts.js';

const WHOLE = { rotten: 0, unhealed: 0, unreadable: 0 };

const LOG: LogFigures = {
  ...{ segments: 3, bytes: 9_000, neededBytes: 5_000, writtenBytes: 9_000, indexedBytes: 200 },
  ...{ movedBytes: 0, freedSegments: 0, freedBytes: 0, stuckSegments: 0, stuckBytes: 0 },
  ...{ migration: undefined, rebuilt: undefined },
};

const told = (damage: Parameters<typeof damageAlerts>[0]['damage']): readonly string[] =>
  damageAlerts({ name: 'n3', damage }).map(
    ({ severity, code, message }) => `${severity} ${code} ${message}`,
  );

describe('the alerts about what a node cannot read of its store', () => {
  it('are none for a store that is whole', () => {
    expect(told(WHOLE)).toEqual([]);
    expect(damageAlerts({ name: 'n3', damage: WHOLE, log: LOG })).toEqual([]);
  });

  it('warn of rotten copies that are healed, because their disk may be ill', () => {
    expect(told({ rotten: 12, unhealed: 0, unreadable: 0 })).toEqual([
      'warn KV_ROTTEN_COPIES met 12 rotten copies in its store within a day, healed since: check its disk, and replace it if more come',
    ]);
  });

  it('are one when the node has stopped for a damaged index', () => {
    const damage = { rotten: 1, unhealed: 1, unreadable: 1 };
    expect(damageAlerts({ name: 'n3', damage, notReadyReason: 'why' })).toMatchObject([
      { code: 'KV_STORE_UNREADABLE', message: 'stopped serving: why' },
    ]);
  });

  it('are worse while some are not healed', () => {
    expect(told({ rotten: 1, unhealed: 1, unreadable: 0 })[0]).toMatch(
      /^bad KV_ROTTEN_COPIES met 1 rotten copy in its store within a day, 1 not healed yet:/,
    );
    const many = STORE_LIMITS.corruptRemembered;
    expect(told({ rotten: many, unhealed: 2, unreadable: 0 })[0]).toContain(`met at least ${many}`);
  });

  it('remark on what is damaged of a log, and how much that keeps of the disk', () => {
    const log = { ...LOG, stuckSegments: 2, stuckBytes: 96 * 1024 * 1024 };
    expect(damageAlerts({ name: 'n3', damage: WHOLE, log })).toMatchObject([
      {
        ...{ severity: 'warn', code: 'KV_SEGMENTS_STUCK', node: 'n3' },
        message:
          'cannot free 2 segments of its log (96 MiB), because a part is damaged: check its disk, and replace it if more come',
        hints: ['kv storage show --node n3'],
      },
    ]);
  });

  it('say that a start makes an index again whose log has all values', () => {
    const unreadable = { ...WHOLE, unreadable: 1 };
    const textOf = (log: LogFigures): string | undefined =>
      damageAlerts({ name: 'n3', damage: unreadable, log })[0]?.message;
    expect(textOf(LOG)).toMatch(
      /disk, then start it again: it makes its index again from its log$/,
    );
    expect(textOf({ ...LOG, migration: { leftBytes: 1, waitsFor: '' } })).toMatch(/accept-loss$/);
  });

  it('tell parts that cannot be read by themselves', () => {
    expect(told({ rotten: 0, unhealed: 0, unreadable: 2 })).toEqual([
      'bad KV_STORE_UNREADABLE has 2 parts in its store that cannot be read at all: check its disk, then replace the node, or start it again with --accept-loss',
    ]);
  });
});
