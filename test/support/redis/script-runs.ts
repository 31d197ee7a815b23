import { createHash } from 'node:crypto';
import type { Entry } from '../../../src/redis/data/key-draft.js';
import { LuaShifts, type LuaResponse } from '../../../src/redis/io/lua-shifts.js';
import { LuaVm } from '../../../src/redis/io/lua-vm.js';
import { packJob } from '../../../src/redis/io/packed-job.js';
import { ReplyWriter, type Protocol } from '../../../src/redis/reply-writer.js';
import { isErrorReply, type Reply } from '../../../src/redis/reply.js';
import type { ScriptJob, ScriptOutcome } from '../../../src/redis/scripts/script-runner.js';
import { Scripts } from '../../../src/redis/scripts/scripts.js';
import { byteText } from '../../../src/stdx/byte-text.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { realEnv } from '../rpc/grpc-fixtures.js';

const vm = new LuaVm();
export const sha1 = (source: Uint8Array | string): string =>
  createHash('sha1').update(source).digest('hex');

/** Scripts that run on the test's own thread. */
export function scriptsWithin(limitMs = 60_000): Scripts {
  const runner = {
    run: (job: ScriptJob) =>
      new Promise<ScriptOutcome>((resolve) => {
        const request = { id: 1, client: 1, sentNs: process.hrtime.bigint(), job: packJob(job) };
        const send = (response: LuaResponse): void => {
          if (response !== 'resend') resolve(response.outcome);
        };
        new LuaShifts(vm, { receive: () => undefined, send }, limitMs).work(request);
      }),
    close: () => Promise.resolve(),
  };
  return new Scripts({ ...realEnv(), runner, sha1 });
}

interface RunOptions {
  readonly protocol?: Protocol;
  readonly client?: object;
}

/** Runs an EVAL command after only the key `k` was read, which is missing. */
export async function evaluate(
  scripts: Scripts,
  words: readonly string[],
  { protocol = 2, client = {} }: RunOptions = {},
): Promise<{ readonly reply: string; readonly written: readonly string[] }> {
  const step = scripts.prepare(words.map(utf8Encode), client);
  if (isErrorReply(step)) return { reply: wireOf(step, protocol), written: [] };
  const entries = new Map<string, Entry | undefined>([['k', undefined]]);
  const basis = {
    nowMs: 1_700_000_000_123,
    defaultTtlMs: undefined,
    entries,
  };
  const result = await step(basis);
  if (result.kind === 'missing-keys')
    return { reply: `missing ${result.keys.map(byteText).join()}`, written: [] };
  return {
    reply: wireOf(result.reply, protocol),
    written: result.changes.map(({ key }) => byteText(key)),
  };
}

/** Returns the bytes of a reply, with spaces for line ends. */
function wireOf(reply: Reply, protocol: Protocol): string {
  const writer = new ReplyWriter();
  writer.add(reply, protocol);
  let text = '';
  for (let piece = writer.take(); piece; piece = writer.take()) text += utf8Decode(piece);
  return text.replaceAll('\r\n', ' ').trimEnd();
}
