import { expect, it } from 'vitest';
import {
  LuaShifts,
  type LuaRequest,
  type LuaResponse,
} from '../../../../src/redis/io/lua-shifts.js';
import { LuaVm } from '../../../../src/redis/io/lua-vm.js';
import { packJob } from '../../../../src/redis/io/packed-job.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const vm = new LuaVm();
const basis = { nowMs: 0, defaultTtlMs: undefined, entries: new Map() };

function request(id: number, client: number, source = 'return 1'): LuaRequest {
  const body = utf8Encode(source);
  const job = packJob({ body, basis, args: [], keyCount: 0, isReadOnly: false, client: {} });
  return { id, client, job, sentNs: process.hrtime.bigint() };
}

function summaryOf(response: LuaResponse): string {
  return response === 'resend' ? response : `${response.id} ${response.outcome.kind}`;
}

it('an endless script stops only itself, and another connection gets the next turn', () => {
  const arriving = [request(2, 1), request(3, 2)];
  const sent: LuaResponse[] = [];
  const port = { receive: () => arriving.shift(), send: (one: LuaResponse) => sent.push(one) };
  new LuaShifts(vm, port, 300).work(request(1, 1, 'while true do pcall(error) end'));
  expect(sent.map(summaryOf)).toEqual(['1 stopped', '3 ended', '2 ended']);
});

it('a timeout between two scripts fails neither, and asks for the requests again', () => {
  const sent: LuaResponse[] = [];
  const receive = (waitMs: number): undefined => {
    // Stands for a pause of the thread, which only the timeout ends.
    if (waitMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  };
  const shifts = new LuaShifts(vm, { receive, send: (one) => sent.push(one) }, 300);
  // A slow script leaves its shift no time to wait.
  while (!sent.includes('resend')) shifts.work(request(1, 1));
  expect(new Set(sent.map(summaryOf))).toEqual(new Set(['1 ended', 'resend']));
});
