import { performance } from 'node:perf_hooks';
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { assert } from '../../stdx/assert.js';
import { LuaShifts, type LuaRequest } from './lua-shifts.js';
import { LuaVm } from './lua-vm.js';

export interface LuaWorkerData {
  readonly limitMs: number;
  /** Shared memory. The parent raises it after each request, which wakes the thread within a shift. */
  readonly sent: Int32Array;
}

const { limitMs, sent } = workerData as LuaWorkerData;
const port = parentPort;
assert(port !== null, 'Lua runs in a worker thread');

const receive = (waitMs: number): LuaRequest | undefined => {
  const endMs = performance.now() + waitMs;
  for (;;) {
    const seen = Atomics.load(sent, 0);
    const request = receiveMessageOnPort(port)?.message as LuaRequest | undefined;
    const leftMs = endMs - performance.now();
    if (request !== undefined || leftMs <= 0) return request;
    Atomics.wait(sent, 0, seen, leftMs);
  }
};

const shifts = new LuaShifts(new LuaVm(), { receive, send: port.postMessage.bind(port) }, limitMs);
port.on('message', (request: LuaRequest) => shifts.work(request));
