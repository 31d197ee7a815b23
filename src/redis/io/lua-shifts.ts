// The global `performance` loads at its first use, and stays undefined if a timeout interrupts that.
import { performance } from 'node:perf_hooks';
import { createContext, Script } from 'node:vm';
import { assert } from '../../stdx/assert.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import { SCRIPT_LIMITS } from '../scripts/script-limits.js';
import type { ScriptOutcome } from '../scripts/script-runner.js';
import { runLua } from './lua-run.js';
import type { LuaVm } from './lua-vm.js';
import type { PackedJob } from './packed-job.js';

/** A message to the thread. */
export interface LuaRequest {
  readonly id: number;
  readonly client: number;
  /** From `process.hrtime`, which all threads share. */
  readonly sentNs: bigint;
  readonly job: PackedJob;
}

/** `resend` asks for all unanswered requests again. Some of them may then be answered twice. */
export type LuaResponse = { readonly id: number; readonly outcome: ScriptOutcome } | 'resend';

/** The thread's side of its channel. */
export interface LuaPort {
  /** Returns the next request, and blocks for at most `waitMs` if there is none. */
  receive(waitMs: number): LuaRequest | undefined;
  send(response: LuaResponse): void;
}

/** Only V8 can interrupt a string pattern or a loop around `pcall`, and only this API asks it to. */
const TIMED = new Script('run()');

/**
 * Runs the requests of one thread, one of each connection in turn.
 *
 * A timeout of `node:vm` starts a thread, which costs as much as eight short scripts. So all scripts
 * that start within `shiftMs`, a shift, share one timeout. It leaves the last of them `limitMs`.
 */
export class LuaShifts {
  readonly #vm: LuaVm;
  readonly #port: LuaPort;
  readonly #limitMs: number;
  readonly #context = createContext({ run: () => this.#runShift() });
  readonly #startedNs = process.hrtime.bigint();
  /** The waiting requests of each connection, in the order of service. The parent bounds them. */
  readonly #waiting = new Map<number, FifoQueue<LuaRequest>>();
  #servedClient = 0;
  #running: LuaRequest | undefined;

  constructor(vm: LuaVm, port: LuaPort, limitMs: number) {
    this.#vm = vm;
    this.#port = port;
    this.#limitMs = limitMs;
  }

  /** Runs a request and those that follow, until a shift ends with none waiting. */
  work(first: LuaRequest): void {
    const timeout = SCRIPT_LIMITS.shiftMs + this.#limitMs;
    this.#add(first);
    while (this.#waiting.size > 0) {
      try {
        TIMED.runInContext(this.#context, { timeout, displayErrors: false });
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
        this.#recover();
      }
      // Requests that arrived during a long script are queued before the next shift.
      this.#receive(0, Infinity);
    }
  }

  #runShift(): void {
    const endMs = performance.now() + SCRIPT_LIMITS.shiftMs;
    do {
      this.#runNext();
      this.#receive(this.#waiting.size === 0 ? endMs - performance.now() : 0, endMs);
    } while (this.#waiting.size > 0 && performance.now() < endMs);
  }

  /** Answers one request. The connection of the previous one goes behind those that came meanwhile. */
  #runNext(): void {
    const served = this.#waiting.get(this.#servedClient);
    this.#waiting.delete(this.#servedClient);
    if (served !== undefined) this.#waiting.set(this.#servedClient, served);
    const [queue] = this.#waiting.values();
    const request = queue?.shift();
    assert(queue !== undefined && request !== undefined, 'a request is waiting');
    if (queue.size === 0) this.#waiting.delete(request.client);
    this.#servedClient = request.client;
    this.#running = request;
    this.#port.send({ id: request.id, outcome: this.#outcomeOf(request) });
    this.#running = undefined;
  }

  #outcomeOf({ job, sentNs }: LuaRequest): ScriptOutcome {
    const sinceNs = sentNs > this.#startedNs ? sentNs : this.#startedNs;
    const waitedMs = Number(process.hrtime.bigint() - sinceNs) / 1e6;
    if (waitedMs > SCRIPT_LIMITS.waitMs) return { kind: 'stopped', reason: 'busy' };
    return runLua(this.#vm, job);
  }

  /** Queues the requests that have arrived. It waits only for the first. */
  #receive(waitMs: number, endMs: number): void {
    for (let ms = waitMs; performance.now() < endMs; ms = 0) {
      const request = this.#port.receive(ms);
      if (request === undefined) return;
      this.#add(request);
    }
  }

  #add(request: LuaRequest): void {
    const queue = this.#waiting.getOrInsertComputed(
      request.client,
      () => new FifoQueue<LuaRequest>(),
    );
    queue.push(request);
  }

  /** If the thread was paused, the timeout may strike between scripts, and lose a request. */
  #recover(): void {
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) {
      this.#waiting.clear();
      this.#port.send('resend');
      return;
    }
    this.#vm.shrink();
    this.#port.send({ id: running.id, outcome: { kind: 'stopped', reason: 'time' } });
  }
}
