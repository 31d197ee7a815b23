import { describe, expect, it } from 'vitest';
import type { DataReply } from '../../../../src/core/messages.js';
import type { PeerLink } from '../../../../src/env/transport.js';
import { Recipient } from '../../../../src/node/routing/forwarded-write.js';

const REPLIES = {
  written: { kind: 'written', stamp: { ms: 1, logical: 0 } },
  lost: { kind: 'failed', code: 'timeout', message: '' },
  busy: { kind: 'failed', code: 'KV_OVERLOADED', message: '' },
  full: { kind: 'failed', code: 'KV_DISK_FULL', message: '' },
} satisfies Record<string, DataReply>;

describe('a remote replica that was sent two copies of a write', () => {
  it.each([
    [['busy', 'written'], 'written', false],
    [['busy', 'full'], 'full', false],
    [['lost', 'busy'], 'busy', true],
    [['full', 'written'], 'full', true],
  ] as const)(
    'turns %j into one reply, %s; the other copy may apply: %s',
    (replies, end, mayHaveApplied) => {
      const reports: unknown[] = [];
      const about = { nodeId: 'n4', boot: 1, link: {} as PeerLink };
      const recipient = new Recipient(about, (...report) => reports.push(report));
      recipient.expectCopy();
      for (const name of replies) recipient.onReply(REPLIES[name], 'n5');
      expect(reports).toEqual([[REPLIES[end], { via: 'n5', mayHaveApplied }]]);
    },
  );
});
