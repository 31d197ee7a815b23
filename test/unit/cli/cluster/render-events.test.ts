import { describe, expect, it } from 'vitest';
import { EventLines } from '../../../../src/cli/cluster/render-events.js';
import type { EventView } from '../../../../src/core/views/event-views.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';

const AT_MS = Date.UTC(2026, 10, 22, 23, 59, 58);

const EVENTS: readonly EventView[] = [
  {
    sequence: 1,
    atMs: AT_MS,
    node: 'n1',
    kind: 'gossip',
    severity: 'bad',
    message: 'n4 is down (silent 6.2 s, no reply to 1 direct and 1 indirect probe), in rack a',
  },
  {
    sequence: 7,
    atMs: AT_MS + 5_000,
    node: 'n10',
    kind: 'transport',
    severity: 'warn',
    message: 'a malformed frame\u001b[31m',
  },
  {
    sequence: 2,
    atMs: AT_MS + 6_000,
    node: 'n1',
    kind: 'hint',
    severity: 'info',
    message: '12 hints for n4 were delivered',
  },
];

describe('event lines', () => {
  it('have a heading for each day and wrap to the width', () => {
    expect(new EventLines(PLAIN_OPTIONS).lines(EVENTS)).toEqual([
      '2026-11-22 UTC',
      'x 23:59:58 n1  gossip    n4 is down (silent 6.2 s, no reply to 1 direct and 1',
      '                         indirect probe), in rack a',
      '2026-11-23 UTC',
      '! 00:00:03 n10 transport a malformed frame?[31m',
      '  00:00:04 n1  hint      12 hints for n4 were delivered',
    ]);
  });

  it('do not repeat the heading for later events of the same day', () => {
    const lines = new EventLines(PLAIN_OPTIONS);
    expect(lines.lines(EVENTS.slice(1, 2))).toHaveLength(2);
    expect(lines.lines(EVENTS.slice(1, 2))).toHaveLength(1);
  });

  it('are one line each in a pipe, with date and time', () => {
    expect(new EventLines({ ...PLAIN_OPTIONS, bounded: false }).lines(EVENTS)).toEqual([
      'x 2026-11-22T23:59:58Z n1  gossip    n4 is down (silent 6.2 s, no reply to 1 direct and 1 indirect probe), in rack a',
      '! 2026-11-23T00:00:03Z n10 transport a malformed frame?[31m',
      '  2026-11-23T00:00:04Z n1  hint      12 hints for n4 were delivered',
    ]);
  });
});
