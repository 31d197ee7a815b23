import { describe, expect, it } from 'vitest';
import {
  isAtLeast,
  isAtMost,
  watchStatus,
  type StatusWatch,
} from '../../../../src/cli/cluster/status-watch.js';
import { WatchText } from '../../../../src/cli/cluster/watch-text.js';
import { KvError } from '../../../../src/core/errors.js';
import type { NodeView } from '../../../../src/core/views/node-views.js';
import type { Health, StatusView } from '../../../../src/core/views/status-views.js';
import { assert } from '../../../../src/stdx/assert.js';
import { exampleStatus } from '../../../support/views/example-views.js';

const lost = new KvError('KV_UNREACHABLE', 'n1: connection refused');
const foreign = new KvError('KV_NOT_A_KV_NODE', 'n1 does not speak gRPC');

/** A watch that gets these responses in order, repeating the last, and a log of its reports. */
function watchOf(
  responses: readonly (Health | KvError)[],
  options: Partial<StatusWatch> = {},
): { readonly watch: StatusWatch; readonly notes: string[] } {
  const notes: string[] = [];
  let at = 0;
  const watch: StatusWatch = {
    fetch: async (): Promise<StatusView> => {
      const response = responses[Math.min(at++, responses.length - 1)]!;
      if (response instanceof KvError) throw response;
      return { ...exampleStatus, health: response };
    },
    intervalMs: 1,
    until: 'healthy',
    timeoutMs: 60_000,
    seen: async ({ health }) => void notes.push(health),
    lost: async ({ code }) => void notes.push(code),
    ...options,
  };
  return { watch, notes };
}

const never = new AbortController().signal;

describe('waiting for a healthy cluster', () => {
  it('returns when the cluster is healthy', async () => {
    const { watch, notes } = watchOf(['CRITICAL', 'DEGRADED', 'HEALTHY']);

    await expect(watchStatus(watch, never)).resolves.toMatchObject({ kind: 'reached' });
    expect(notes).toEqual(['CRITICAL', 'DEGRADED', 'HEALTHY']);
  });

  it('waits for nodes that have not joined, are joining or are starting, and for the voters', async () => {
    const up = exampleStatus.nodes.find(({ report }) => report?.ready === true);
    assert(up !== undefined, 'the example has a ready node');
    const normal = { ...up, membership: 'normal' } as const;
    const withThird = (third: readonly NodeView[], voters = 3): StatusView => ({
      ...exampleStatus,
      health: 'HEALTHY',
      nodes: [normal, normal, ...third],
      voters: { total: voters, alive: voters },
    });
    const views = [
      withThird([]),
      withThird([{ ...up, membership: 'joining' }]),
      withThird([{ ...normal, report: undefined }]),
      withThird([normal], 1),
      withThird([normal]),
    ];
    const { watch, notes } = watchOf([], {
      nodes: 3,
      fetch: async () => views.shift() ?? exampleStatus,
    });

    await expect(watchStatus(watch, never)).resolves.toMatchObject({ kind: 'reached' });
    expect(notes).toHaveLength(5);
  });

  it('keeps polling while no node responds, even at the start', async () => {
    const { watch, notes } = watchOf([lost, 'DEGRADED', lost, 'HEALTHY']);

    await watchStatus(watch, never);
    expect(notes).toEqual(['KV_UNREACHABLE', 'DEGRADED', 'KV_UNREACHABLE', 'HEALTHY']);
  });

  it('reports an outage once, and again if its message changes', async () => {
    const starting = new KvError('KV_NOT_READY', 'n1 is starting');
    const { watch, notes } = watchOf([lost, lost, starting, starting, starting, 'HEALTHY']);

    await watchStatus(watch, never);
    expect(notes).toEqual(['KV_UNREACHABLE', 'KV_NOT_READY', 'HEALTHY']);
  });

  it('returns the last status on timeout', async () => {
    const { watch } = watchOf(['DEGRADED'], { timeoutMs: 1 });
    const end = await watchStatus(watch, never);

    expect(end).toMatchObject({ kind: 'timeout', last: { health: 'DEGRADED' } });
  });

  it('polls once more if the timeout falls before the next poll', async () => {
    const { watch } = watchOf(['DEGRADED', 'HEALTHY'], { timeoutMs: 5, intervalMs: 3_600_000 });

    await expect(watchStatus(watch, never)).resolves.toMatchObject({ kind: 'reached' });
  });

  it.each([
    ['fails because the client has closed', lost],
    ['succeeds', 'DEGRADED'],
  ] as const)('reports nothing if a poll %s after the watch has stopped', async (_how, late) => {
    const { watch, notes } = watchOf([late]);
    const stop = new AbortController();
    const fetch = (): Promise<StatusView> => {
      stop.abort(new Error('the reader has gone'));
      return watch.fetch();
    };

    await expect(watchStatus({ ...watch, fetch }, stop.signal)).rejects.toThrow();
    expect(notes).toEqual([]);
  });

  it('fails immediately on a permanent error', async () => {
    await expect(watchStatus(watchOf([foreign]).watch, never)).rejects.toBe(foreign);
  });
});

describe('a continuous watch', () => {
  it('fails immediately if the first request fails', async () => {
    const { watch } = watchOf([lost], { until: undefined });

    await expect(watchStatus(watch, never)).rejects.toBe(lost);
  });

  it('survives a later failure and stops on abort', async () => {
    const controller = new AbortController();
    const { watch, notes } = watchOf(['HEALTHY', lost, 'HEALTHY'], {
      until: undefined,
      lost: async () => {
        notes.push('lost');
        controller.abort();
      },
    });

    await expect(watchStatus(watch, controller.signal)).rejects.toMatchObject({
      name: 'AbortError',
    });
    expect(notes).toEqual(['HEALTHY', 'lost']);
  });
});

describe('the health state', () => {
  it.each([
    ['HEALTHY', 'healthy', true],
    ['DEGRADED', 'healthy', false],
    ['DEGRADED', 'degraded', true],
    ['UNKNOWN', 'degraded', false],
  ] as const)('%s is at least %s: %s', (health, name, expected) => {
    expect(isAtLeast(health, name)).toBe(expected);
  });

  it.each([
    ['HEALTHY', 'degraded', false],
    ['DEGRADED', 'degraded', true],
    ['CRITICAL', 'degraded', true],
    ['DEGRADED', 'critical', false],
    ['UNKNOWN', 'critical', true],
  ] as const)('%s is at most %s: %s', (health, name, expected) => {
    expect(isAtMost(health, name)).toBe(expected);
  });
});

describe('snapshots', () => {
  it('are separated by a blank line in a pipe', () => {
    const text = new WatchText({});

    expect(text.next('a\n') + text.next('b\n')).toBe('a\n\nb\n');
  });

  it('replace each other on a terminal, and never scroll it', () => {
    const text = new WatchText({ isTTY: true, rows: 4 });

    expect(text.next('a\nb\nc\n')).toBe(
      '\u001B[2J\u001B[Ha\u001B[K\nb\u001B[K\nc\u001B[K\n\u001B[J',
    );
    expect(text.next('e\n')).toBe('\u001B[He\u001B[K\n\u001B[J');
  });

  it.each([
    ['a\nb\nc\nd\ne\n', ['a', 'b', '… 3 more lines']],
    // Eleven cells wrap to two rows of ten. Colour codes have no width.
    ['a\n12345678901\nc\n', ['a', '… 2 more lines']],
    ['a\n\u001B[31m1234567890\u001B[39m\nc\n', ['a', '\u001B[31m1234567890\u001B[39m', 'c']],
    ['a\nb\n12345678901\n', ['a', 'b', '… 1 more line']],
  ])('count the lines that do not fit on the terminal: %j', (snapshot, shown) => {
    const text = new WatchText({ isTTY: true, rows: 4, columns: 10 });
    const lines = text.next(snapshot).split('\u001B[K\n').slice(0, -1);

    expect(lines.join('\n')).toBe(`\u001B[2J\u001B[H${shown.join('\n')}`);
  });
});
