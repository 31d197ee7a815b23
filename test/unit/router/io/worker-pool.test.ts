import type { Worker } from 'node:cluster';
import { EventEmitter } from 'node:events';
import { describe, expect, it } from 'vitest';
import type { KvError } from '../../../../src/core/errors.js';
import type { Clock } from '../../../../src/env/clock.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { routerConfig } from '../../../../src/router/io/router-settings.js';
import { WorkerPool } from '../../../../src/router/io/worker-pool.js';
import { PinoLogger } from '../../../../src/server/process/pino-logger.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const STATUS = { kind: 'status', status: { clusterId: 'c1', dc: 'east', port: 7400 } };

/** Stands in for a worker of `node:cluster`. It sends a status every second, unless it is silent. */
class FakeWorker extends EventEmitter {
  isSilent = false;
  readonly received: unknown[] = [];
  /** The signal that ended it. */
  endedBy: string | undefined;
  readonly process = Object.assign(new EventEmitter(), {
    pid: 1,
    kill: (signal: string): void => {
      this.endedBy ??= signal;
      this.#clock.after(1, () => this.process.emit('close', null, signal));
    },
  });
  readonly #clock: Clock;

  constructor(clock: Clock) {
    super();
    this.#clock = clock;
    clock.after(1, () => this.#report());
  }

  isConnected(): boolean {
    return this.endedBy === undefined;
  }

  send(message: unknown): void {
    this.received.push(message);
  }

  #report(): void {
    if (this.endedBy !== undefined) return;
    if (!this.isSilent) this.emit('message', STATUS);
    this.#clock.after(1_000, () => this.#report());
  }
}

/** Starts a pool of two workers on virtual time. */
async function started() {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('primary', scheduler);
  const workers: FakeWorker[] = [];
  const failures: KvError[] = [];
  const pool = new WorkerPool(
    routerConfig({ flags: { join: 'n1:7400', workers: '2' }, env: {}, file: undefined }),
    {
      log: PinoLogger.create({ write: () => undefined }, 'error', 'router'),
      release: '0.3.0',
      report: () => undefined,
      changed: () => undefined,
      failed: (error) => failures.push(error),
    },
    { clock, fork: () => workers[workers.push(new FakeWorker(clock)) - 1] as unknown as Worker },
  );
  await scheduler.settle(pool.start(), 1_000);
  /** Ends the newest worker once a second. */
  const crash = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      workers.at(-1)?.process.kill('SIGSEGV');
      await scheduler.advance(1_000);
    }
  };
  return { scheduler, pool, workers, failures, crash };
}

describe('a pool of workers', () => {
  it('has one budget of five restarts for each worker, and then ends the rest and fails', async () => {
    const { pool, workers, failures, crash } = await started();
    await crash(10);
    expect([pool.restarts, pool.statuses().length, failures]).toEqual([10, 2, []]);
    await crash(1);
    expect(failures).toMatchObject([{ code: 'KV_INTERNAL' }]);
    expect(workers).toHaveLength(12);
    expect(workers[0]!.endedBy).toBe('SIGKILL');
  });

  it('gives a replacement the cluster, data centre and log level of the others', async () => {
    const { pool, workers, crash } = await started();
    pool.reload('debug');
    await crash(1);
    workers[2]!.emit('message', { kind: 'hello' });
    expect(workers[2]!.received).toMatchObject([
      { kind: 'start', config: { clusterId: 'c1', dc: 'east', logLevel: 'debug' } },
    ]);
  });

  it('forgets a restart after a minute', async () => {
    const { scheduler, pool, failures, crash } = await started();
    await crash(10);
    await scheduler.advance(50_000);
    await crash(10);
    expect([pool.restarts, pool.statuses().length, failures]).toEqual([20, 2, []]);
  });

  it('stops counting a silent worker, and replaces it after a minute', async () => {
    const { scheduler, pool, workers } = await started();
    workers[0]!.isSilent = true;
    await scheduler.advance(59_000);
    expect([pool.statuses().length, workers[0]!.endedBy]).toEqual([1, undefined]);
    await scheduler.advance(3_000);
    expect(workers.map(({ endedBy }) => endedBy)).toEqual(['SIGKILL', undefined, undefined]);
    expect([pool.restarts, pool.statuses().length]).toEqual([1, 2]);
  });
});
