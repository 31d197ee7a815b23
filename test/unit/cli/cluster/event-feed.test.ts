import { describe, expect, it } from 'vitest';
import { chosenEvents, EventFeed } from '../../../../src/cli/cluster/event-feed.js';
import type { EventView } from '../../../../src/core/views/event-views.js';

function event(sequence: number, more: Partial<EventView> = {}): EventView {
  return {
    sequence,
    atMs: 1_000 * sequence,
    node: 'n1',
    kind: 'gossip',
    severity: 'info',
    message: `event ${sequence}`,
    ...more,
  };
}

const numbers = (events: readonly EventView[]): readonly number[] =>
  events.map(({ sequence }) => sequence);

describe('the event feed', () => {
  it('returns each event once', () => {
    const feed = new EventFeed(0);
    expect(numbers(feed.take('n1', [event(1), event(2)]).events)).toEqual([1, 2]);
    expect(numbers(feed.take('n1', [event(1), event(2), event(3)]).events)).toEqual([3]);
    expect(feed.take('n1', [event(3)])).toEqual({ events: [], missed: 0 });
    expect(numbers(feed.take('n2', [event(1)]).events)).toEqual([1]);
  });

  it('counts events missed between two polls', () => {
    const feed = new EventFeed(0);
    feed.take('n1', [event(1)]);
    expect(feed.take('n1', [event(5), event(6)])).toMatchObject({ missed: 3 });
    expect(feed.take('n1', [event(5), event(6)])).toMatchObject({ missed: 0 });
  });

  it('detects a restart whether the node then has fewer events or more', () => {
    const feed = new EventFeed(0);
    feed.take('n1', [event(1), event(2)]);
    const fewer = [event(1, { atMs: 9_000 })];
    expect(feed.take('n1', fewer)).toEqual({ events: fewer, missed: 0 });
    const more = [event(1, { atMs: 20_000 }), event(2, { atMs: 21_000 })];
    expect(feed.take('n1', more)).toEqual({ events: more, missed: 0 });
  });

  it('accepts an empty poll at any time', () => {
    const feed = new EventFeed(0);
    expect(feed.take('n1', [])).toEqual({ events: [], missed: 0 });
    feed.take('n1', [event(4)]);
    expect(feed.take('n1', [])).toEqual({ events: [], missed: 0 });
    expect(numbers(feed.take('n1', [event(4), event(5)]).events)).toEqual([5]);
  });

  it('skips events from before its start for a node that was unreachable then', () => {
    const feed = new EventFeed(5_000);
    feed.take('n1', []);
    expect(numbers(feed.take('n2', [event(4), event(5), event(6)]).events)).toEqual([5, 6]);
    // n1 had no events at the last poll, so these are new regardless of its clock.
    expect(numbers(feed.take('n1', [event(1)]).events)).toEqual([1]);
  });
});

describe('selected events', () => {
  const all = { severity: 'info', kind: undefined, sinceMs: 0 } as const;
  const events = [
    event(3, { severity: 'bad' }),
    event(1, { kind: 'store' }),
    event(2, { severity: 'warn' }),
  ];

  it('are in chronological order', () => {
    expect(numbers(chosenEvents(events, all))).toEqual([1, 2, 3]);
  });

  it.each([
    [{ severity: 'warn' as const }, [2, 3]],
    [{ severity: 'bad' as const }, [3]],
    [{ kind: 'store' as const }, [1]],
    [{ sinceMs: 2_000 }, [2, 3]],
  ])('match the filter %j', (filter, wanted) => {
    expect(numbers(chosenEvents(events, { ...all, ...filter }))).toEqual(wanted);
  });
});
