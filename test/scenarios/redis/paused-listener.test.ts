import { beforeAll, describe, expect, it } from 'vitest';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener, type MemoryClient } from '../../support/redis/memory-client.js';

const STALE: unknown = expect.stringMatching(/^-ERR KV_UNAVAILABLE not applied: .* stood still/);
let cluster: BootedCluster;
let listener: MemoryListener;
let elsewhere: MemoryClient;

beforeAll(async () => {
  cluster = await BootedCluster.of(3);
  await addNamespace(cluster, { name: 'redis' });
  listener = new MemoryListener(cluster, 'n1');
  elsewhere = new MemoryListener(cluster, 'n2').connect();
});

/** Pauses n1. The kernel keeps what arrives until it wakes, and another listener writes meanwhile. */
async function pause(forMs: number, arrives: () => void, key = 'k'): Promise<void> {
  const { process } = cluster.at('n1');
  process.pause();
  process.run(arrives);
  await cluster.scheduler.advance(forMs);
  expect(await elsewhere.call(`SET ${key} new`)).toBe('+OK');
  process.resume();
}

describe('a listener that was paused for longer than the timeout', () => {
  it.each([
    [['SET k old']],
    [['DEL k']],
    [['APPEND k old']],
    [['MSET k old other old']],
    [['MULTI', 'SET k old', 'EXEC']],
    [['FLUSHDB']],
  ])('refuses %j, and serves the same connection afterwards', async (commands) => {
    const client = listener.connect();
    await pause(3_000, () => client.send([...commands, 'GET k']));
    expect((await client.take(commands.length + 1)).slice(-2)).toEqual([STALE, 'new']);
    expect(await client.call('SET k next')).toBe('+OK');
  });

  it.each([
    ['in the queue of its partition', ['SET a 1', 'SET a 2', 'SET k old']],
    ['behind a barrier', ['SET a 1', 'WAIT 0 0', 'SET k old']],
    ['for a place', [...Array.from({ length: 100 }, (_, i) => `SET a${i} 1`), 'SET k old']],
  ])('refuses a write that was waiting %s', async (where, commands) => {
    const access = listener.openAccess();
    const results: (() => void)[] = [];
    let isPaused = false;
    // The writes succeed before the pause, and the listener learns that after it.
    const execute: CallerAccess['execute'] = (request, ms, done) =>
      access.execute(request, ms, (result) =>
        isPaused ? done(result) : results.push(() => done(result)),
      );
    const client = listener.connect(() => overriding(access, { execute }));
    const key = where.includes('partition') ? '{a}k' : 'k';
    client.send(commands.map((command) => command.replace(' k ', ` ${key} `)));
    await cluster.scheduler.advance(100);
    isPaused = true;
    await pause(3_000, () => results.forEach((deliver) => deliver()), key);
    expect((await client.take(commands.length)).at(-1)).toEqual(STALE);
    expect(await elsewhere.call(`GET ${key}`)).toBe('new');
  });

  it('refuses input that it reads only later, because the connection was backed up', async () => {
    const client = listener.connect();
    const reads = Array.from({ length: 20 }, () => ['GET k', 'WAIT 0 0']).flat();
    await pause(3_000, () => client.send(reads));
    await cluster.until(() => !client.isServerReading);
    await cluster.until(() => client.isServerReading);
    client.send(['SET k old']);
    expect((await client.take(reads.length + 1)).at(-1)).toEqual(STALE);
  });
});

describe('a listener that was paused for less than the timeout', () => {
  it('runs what a client still waits for, and not what a client has left', async () => {
    const [waiting, left] = [listener.connect(), listener.connect()];
    await pause(1_200, () => {
      waiting.send(['SET other 1']);
      left.send(['SET k old']);
      left.connection.endInput();
    });
    expect([await waiting.take(1), await left.rest()]).toEqual([['+OK'], [STALE]]);
  });
});
