import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DATA_COMMANDS } from '../../src/redis/data/command-table.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { endpointOf } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { unusedAddress } from '../support/processes/unused-address.js';
import { numberScripts } from './lua-numbers.js';
import { RandomCommands, type Command } from './random-commands.js';
import { RawClient, type RawReply } from './raw-client.js';
import { tool } from './tools.js';
import { defined } from '../support/defined.js';
import { TEST_SEED } from '../support/test-seed.js';

const SEEDS = [0, 1, 2, 3].map((n) => TEST_SEED + n);
const PIPELINES = 1_000;
const SHOWN = 10;
/** Two servers run a command at different times. Each unit is allowed a minute. */
const TIME_UNITS: Readonly<Record<string, number>> = {
  TTL: 60,
  EXPIRETIME: 60,
  PTTL: 60_000,
  PEXPIRETIME: 60_000,
};

const stage = new Stage();
let ports: readonly [kv: number, valkey: number];

beforeAll(async () => {
  const { port } = endpointOf(await unusedAddress());
  const flags = ['--bind', '127.0.0.1', '--port', `${port}`, '--save', '', '--dir', stage.dir];
  await stage.run([tool('valkey-server'), ...flags]).line(/Ready to accept/);
  const cluster = await RealCluster.start(stage, 1, ['--redis-listen', '127.0.0.1:0']);
  ports = [endpointOf(cluster.node('n1').ready.redis ?? '').port, port];
});

afterAll(() => stage.clear());

function nameOf([name = '']: Command): string {
  return name.toUpperCase();
}

/** Returns kv's reply, or Valkey's if they differ only in the time or in the order of keys. */
function aligned(command: Command, reply: RawReply, expected: RawReply | undefined): RawReply {
  if (typeof reply !== 'string' && typeof expected === 'object' && nameOf(command) === 'KEYS')
    return reply.map(String).sort().join() === expected.map(String).sort().join()
      ? expected
      : reply;
  const slack = TIME_UNITS[nameOf(command)];
  if (slack === undefined || typeof reply !== 'string' || typeof expected !== 'string')
    return reply;
  const [time, other] = [reply, expected].map((text) =>
    /^:\d+$/.test(text) ? Number(text.slice(1)) : NaN,
  );
  return Math.abs(defined(time) - defined(other)) <= slack ? expected : reply;
}

/** Aligns the replies to a pipeline, including those in the reply to EXEC. */
function alignedAll(
  commands: readonly Command[],
  replies: readonly RawReply[],
  expected: readonly RawReply[],
): RawReply[] {
  return replies.map((reply, i) => {
    const [command = [], other] = [commands[i], expected[i]];
    if (nameOf(command) !== 'EXEC' || typeof reply === 'string' || typeof other !== 'object')
      return aligned(command, reply, other);
    return [reply[0]!, ...alignedAll(commands.slice(1), reply.slice(1), other.slice(1))];
  });
}

describe.each([2, 3])('in RESP%i, random commands', (version) => {
  it.each(SEEDS)('get the replies of Valkey with seed %i', async (seed) => {
    const [kv, valkey] = await Promise.all(ports.map((port) => RawClient.connect(port)));
    const both = (commands: readonly Command[]): Promise<[RawReply[], RawReply[]]> =>
      Promise.all([defined(kv).pipeline(commands), defined(valkey).pipeline(commands)]);
    await both([['HELLO', `${version}`], ['FLUSHALL']]);
    const random = new RandomCommands(seed * 10 + version);
    const differences: string[] = [];
    for (let i = 0; i < PIPELINES && differences.length < SHOWN; i++) {
      const commands = random.next();
      const [replies, expected] = await both(commands);
      const got = alignedAll(commands, replies, expected);
      if (isDeepStrictEqual(got, expected)) continue;
      differences.push(JSON.stringify({ commands, got, expected }));
      // One difference must not cause the next.
      await both([['UNWATCH'], ['FLUSHALL']]);
    }
    for (const client of [kv, valkey]) client?.close();
    expect(differences).toEqual([]);
  });
});

it('gives scripts the numbers of Valkey', async () => {
  const clients = await Promise.all(ports.map((port) => RawClient.connect(port)));
  const differences: unknown[] = [];
  const scripts = [...numberScripts()];
  while (scripts.length > 0) {
    const some = scripts.splice(0, 100);
    const commands = some.map(([, script]) => ['EVAL', script, '1', 'k']);
    const [got = [], expected = []] = await Promise.all(
      clients.map((one) => one.pipeline(commands)),
    );
    for (const [i, [name]] of some.entries())
      if (!isDeepStrictEqual(got[i], expected[i])) differences.push([name, got[i], expected[i]]);
  }
  for (const client of clients) client.close();
  expect(differences.slice(0, SHOWN)).toEqual([]);
});

it('generates every command on keys', () => {
  const random = new RandomCommands(TEST_SEED);
  const names = Array.from({ length: PIPELINES }, () => random.next().map(nameOf)).flat();
  const all = [...DATA_COMMANDS.keys()].map((name) => name.toUpperCase());
  expect(names).toEqual(expect.arrayContaining(all));
});
