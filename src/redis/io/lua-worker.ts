import { parentPort, receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import { SCRIPT_LIMITS } from '../scripts/script-limits.js';
import type { ScriptOutcome } from '../scripts/script-runner.js';
import { runLua } from './lua-run.js';
import { LuaVm } from './lua-vm.js';
import type { PackedJob } from './packed-job.js';

/** A message to the thread. */
export interface LuaRequest {
  readonly id: number;
  readonly client: number;
  readonly limitMs: number;
  /** From `process.hrtime`, which all threads share. */
  readonly sentNs: bigint;
  readonly job: PackedJob;
}

export interface LuaResponse {
  readonly id: number;
  readonly outcome: ScriptOutcome;
}

const vm = new LuaVm();
const startedNs = process.hrtime.bigint();
/** The waiting requests of each connection, in the order of their turns. The parent bounds them. */
const waiting = new Map<number, FifoQueue<LuaRequest>>();

function add(request: LuaRequest): void {
  const queue = waiting.get(request.client) ?? new FifoQueue<LuaRequest>();
  queue.push(request);
  waiting.set(request.client, queue);
}

function outcomeOf({ job, limitMs, sentNs }: LuaRequest): ScriptOutcome {
  const waitedNs = process.hrtime.bigint() - (sentNs > startedNs ? sentNs : startedNs);
  if (Number(waitedNs) / 1e6 > SCRIPT_LIMITS.waitMs) return { kind: 'stopped', reason: 'busy' };
  return runLua(vm, job, limitMs);
}

/** Runs one request of each connection in turn, until none is left. */
function work(port: MessagePort): void {
  for (const [client, queue] of waiting) {
    const request = queue.shift();
    if (request !== undefined)
      port.postMessage({ id: request.id, outcome: outcomeOf(request) } satisfies LuaResponse);
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port))
      add(next.message as LuaRequest);
    waiting.delete(client);
    if (queue.size > 0) waiting.set(client, queue);
  }
}

parentPort?.on('message', (request: LuaRequest) => {
  add(request);
  if (parentPort !== null) work(parentPort);
});
