import { createHash } from 'node:crypto';
import type { Worker } from 'node:worker_threads';
import type { Timer } from '../../env/clock.js';
import { startThread } from '../../host/start-thread.js';
import type { LatencyMeter } from '../../measures/latency-meter.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import { SCRIPT_LIMITS } from '../scripts/script-limits.js';
import type { ScriptJob, ScriptOutcome, ScriptRunner } from '../scripts/script-runner.js';
import { Scripts, type ScriptsParts } from '../scripts/scripts.js';
import type { LuaRequest, LuaResponse } from './lua-shifts.js';
import type { LuaWorkerData } from './lua-worker.js';
import { packJob } from './packed-job.js';

/** Shorter runs keep nobody waiting, however many there are. */
const COUNTED_MS = 5;

type ThreadParts = Pick<ScriptsParts, 'clock' | 'log'> & { readonly meter: LatencyMeter };

interface Pending {
  readonly request: LuaRequest;
  readonly sizeBytes: number;
  readonly done: (outcome: ScriptOutcome) => void;
}

const BUSY = { kind: 'stopped', reason: 'busy' } as const;
const CRASH = { kind: 'stopped', reason: 'crash' } as const;
/** What a waiting script costs besides its arguments and values. */
const JOB_BYTES = 2_048;

/** Creates the scripts of a listener. Lua is loaded when the first script arrives. */
export function openScripts(parts: Omit<ScriptsParts, 'runner' | 'sha1'> & ThreadParts): Scripts {
  const sha1 = (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex');
  return new Scripts({ runner: new LuaThreads(parts), sha1, ...parts });
}

/**
 * Runs scripts on two threads. A run has no effect but its outcome, so one that is slow is stopped
 * early and starts again on the second thread, where it delays only other slow scripts.
 */
class LuaThreads implements ScriptRunner {
  readonly #fast: LuaThread;
  readonly #slow: LuaThread;
  readonly #meter: LatencyMeter;
  readonly #clients = new WeakMap<object, number>();
  #clientCount = 0;

  constructor(parts: ThreadParts) {
    this.#meter = parts.meter;
    this.#fast = new LuaThread(parts, SCRIPT_LIMITS.fastMs);
    this.#slow = new LuaThread(parts, SCRIPT_LIMITS.runMs);
  }

  async run(job: ScriptJob): Promise<ScriptOutcome> {
    const client = this.#clients.getOrInsertComputed(job.client, () => ++this.#clientCount);
    this.#meter.requested();
    const outcome = await this.#meter.work(
      'scripts',
      () => this.#fast.run(job, client),
      COUNTED_MS,
    );
    const isSlow = outcome.kind === 'stopped' && outcome.reason === 'time';
    return isSlow ? await this.#meter.work('scripts', () => this.#slow.run(job, client)) : outcome;
  }

  async close(): Promise<void> {
    await Promise.all([this.#fast.close(), this.#slow.close()]);
  }
}

/** A worker that starts at its first job, and again after a failure. */
class LuaThread {
  readonly #parts: ThreadParts;
  readonly #data: LuaWorkerData;
  #pending = new ChurnMap<number, Pending>();
  #pendingBytes = 0;
  #lastId = 0;
  #responses = 0;
  #worker: Worker | undefined;
  #watchdog: Timer | undefined;
  #isClosed = false;

  constructor(parts: ThreadParts, limitMs: number) {
    this.#parts = parts;
    this.#data = { limitMs, sent: new Int32Array(new SharedArrayBuffer(4)) };
  }

  run(job: ScriptJob, client: number): Promise<ScriptOutcome> {
    const sizeBytes = sizeOf(job);
    if (this.#isClosed || this.#pendingBytes + sizeBytes > SCRIPT_LIMITS.waitingBytes)
      return Promise.resolve(BUSY);
    return new Promise((done) => {
      const id = ++this.#lastId;
      const request = { id, client, sentNs: process.hrtime.bigint(), job: packJob(job) };
      this.#pending.set(id, { request, sizeBytes, done });
      this.#pendingBytes += sizeBytes;
      try {
        this.#send((this.#worker ??= this.#start()), request);
        this.#watch();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#stop(BUSY);
  }

  #send(worker: Worker, request: LuaRequest): void {
    worker.postMessage(request);
    Atomics.add(this.#data.sent, 0, 1);
    Atomics.notify(this.#data.sent, 0);
  }

  #start(): Worker {
    const worker = startThread('lua-worker', import.meta.url, { workerData: this.#data });
    worker.on('message', (response: LuaResponse) => {
      if (response === 'resend') {
        for (const [, { request }] of this.#pending.entries()) this.#send(worker, request);
        return;
      }
      const { id, outcome } = response;
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      this.#pendingBytes -= pending?.sizeBytes ?? 0;
      this.#responses += 1;
      pending?.done(outcome);
    });
    worker.on('error', (error) => {
      if (worker === this.#worker) this.#fail(error);
    });
    return worker;
  }

  /** The thread stops its own scripts. This only bounds the wait if it cannot. */
  #watch(): void {
    const responses = this.#responses;
    this.#watchdog ??= this.#parts.clock.after(SCRIPT_LIMITS.silentMs, () => {
      this.#watchdog = undefined;
      if (this.#pendingBytes === 0) return;
      if (this.#responses === responses) this.#fail('it stopped responding');
      else this.#watch();
    });
  }

  #fail(cause: unknown): void {
    this.#parts.log.error('the thread for Lua scripts failed; the next script starts another', {
      error: String(cause),
    });
    void this.#stop(CRASH);
  }

  async #stop(outcome: ScriptOutcome): Promise<void> {
    const worker = this.#worker;
    const pending = this.#pending;
    this.#watchdog?.cancel();
    this.#watchdog = undefined;
    this.#worker = undefined;
    this.#pending = new ChurnMap();
    this.#pendingBytes = 0;
    for (const [, { done }] of pending.entries()) done(outcome);
    await worker?.terminate();
  }
}

function sizeOf({ body, args, basis }: ScriptJob): number {
  let bytes = JOB_BYTES + body.length;
  for (const arg of args) bytes += 4 + arg.length;
  for (const entry of basis?.entries.values() ?? []) bytes += entry?.stored.length ?? 0;
  return bytes;
}
