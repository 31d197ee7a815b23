import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { repeatPoll } from '../../../src/cli/poll.js';
import { KvError } from '../../../src/core/errors.js';

const down = new KvError('KV_UNREACHABLE', 'down');
const closed = new KvError('KV_UNREACHABLE', 'closed');
const stopped = new Error('stopped');

/** Plays the outcomes, then stops the watch during a poll that fails. */
async function reported(outcomes: (KvError | undefined)[]): Promise<unknown[]> {
  const stop = new AbortController();
  const notes: unknown[] = [];
  const poll = (): Promise<void> => {
    if (outcomes.length === 0) stop.abort(stopped);
    const error = stop.signal.aborted ? closed : outcomes.shift();
    return error === undefined ? Promise.resolve() : Promise.reject(error);
  };
  const lost = (error: KvError): Promise<void> => {
    notes.push(error);
    return Promise.resolve();
  };
  await repeatPoll({ intervalMs: 0, poll, lost }, stop.signal).catch((end: unknown) =>
    notes.push(end),
  );
  return notes;
}

describe('a repeated poll', () => {
  it('reports no outage when stopping fails the poll in flight', async () => {
    expect(await reported([undefined])).toEqual([stopped]);
  });

  it('waits for an interval that is too long for one timer', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const [stop, intervalMs] = [new AbortController(), 30 * 86_400_000];
    const poll = vi.fn(() => Promise.resolve());
    const polling = repeatPoll({ intervalMs, poll, lost: poll }, stop.signal);
    await vi.advanceTimersByTimeAsync(2.5 * intervalMs);
    expect(poll).toHaveBeenCalledTimes(2);
    stop.abort(stopped);
    await expect(polling).rejects.toBe(stopped);
  });

  it('reports each outage once', async () => {
    expect(await reported([down, down, undefined, down])).toEqual([down, down, stopped]);
  });

  it('ends at an error that a retry cannot help', async () => {
    const usage = new KvError('KV_USAGE', 'wrong');
    expect(await reported([usage, down])).toEqual([usage]);
  });
});
