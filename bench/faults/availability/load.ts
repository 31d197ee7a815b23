import { openLoop } from '../../../src/cli/bench/loops.js';
import { Tally as Ticks } from '../../../src/cli/bench/tally.js';
import type { KvClient } from '../../../src/client/client.js';
import { assert } from '../../../src/stdx/assert.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { clock } from '../../support/closed-loop.js';
import { NAMESPACES, type Cluster } from './cluster.js';
import type { Call, Key } from './history.js';
import { CallError, type RedisConnection, type RedisPool } from './redis-pool.js';
import { groupOf, type Failure, type Tally } from './tally.js';
import { beginCall, type Workload } from './workload.js';

/** The calls of one tick start together. */
const TICK_MS = 100;
/** The rate rises for this long, because all processes start cold. These calls count too. */
const RAMP_MS = 10_000;
/** A call beyond this bound counts as failed. */
const PENDING_MAX = 20_000;
const VALUE_BYTES = 100;
const FINAL_READS_AT_ONCE = 64;
const COMMANDS = { get: 'GET', put: 'SET', delete: 'DEL', add: 'INCR' } as const;

interface LoadParts {
  readonly library: KvClient;
  readonly router: KvClient;
  readonly redis: RedisPool;
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly tally: Tally;
  readonly transferPercent: number;
  /** Calls that end after this aborts are not counted, because the cluster is being removed. */
  readonly signal: AbortSignal;
}

/** Starts calls on schedule, whether or not earlier ones have ended, and retries none. */
export class Load {
  #sent = 0;
  readonly #parts: LoadParts;
  readonly #pending = new Set<Promise<void>>();
  readonly #stopped = new AbortController();

  constructor(parts: LoadParts, perSecond: number) {
    this.#parts = parts;
    const signal = AbortSignal.any([parts.signal, this.#stopped.signal]);
    const loop = { clock, signal, perSecond: 1_000 / TICK_MS, durationMs: Infinity };
    const ticks = new Ticks();
    void openLoop({ tally: () => ticks, ...loop }, async (tick, dueMs) => {
      const ms = tick * TICK_MS;
      const steadyMs = ms < RAMP_MS ? ms ** 2 / (2 * RAMP_MS) : ms - RAMP_MS / 2;
      for (; this.#sent < (steadyMs * perSecond) / 1_000; this.#sent++) {
        const running: Promise<void> = this.#one(dueMs).then(
          () => void this.#pending.delete(running),
        );
        this.#pending.add(running);
      }
    });
  }

  /** Waits for the calls that have started so far. */
  async flush(): Promise<void> {
    await Promise.all(this.#pending);
  }

  /** Ends the load, and reads every key once more, so that no lost write goes unseen. */
  async finish(): Promise<void> {
    const { library, workload } = this.#parts;
    this.#stopped.abort();
    await this.flush();
    await eachAtOnce(workload.keys(), FINAL_READS_AT_ONCE, async (key) => {
      const call = beginCall(key, 'library', 'get');
      await callLibrary(library, key, call);
      end(call, 'ok');
    });
  }

  async #one(dueMs: number): Promise<void> {
    const { cluster, workload, redis, tally, signal, transferPercent } = this.#parts;
    const [key, call] = workload.next(cluster.isFinished ? transferPercent : 0);
    const connection = call.path === 'redis' ? redis.next() : undefined;
    const wasAllOld = cluster.nodes.every(({ isOld }) => isOld);
    let server = connection?.server;
    let failure: Failure | undefined;
    try {
      if (this.#pending.size >= PENDING_MAX)
        throw new CallError('NOT_SENT', `${PENDING_MAX} calls are pending`, 'not_applied');
      if (call.path === 'redis') await callRedis(connection, key, call);
      else server = cluster.servers.get(await callLibrary(this.#parts[call.path], key, call));
      end(call, 'ok');
    } catch (error) {
      // The build under test has its own class of errors.
      const { name, code = name, message, outcome } = error as Error & Partial<CallError>;
      failure = { code, message: server === undefined ? message : `at ${server.name}: ${message}` };
      end(call, outcome === 'not_applied' ? outcome : 'unknown');
    }
    if (signal.aborted) return;
    const group = groupOf(
      call,
      server ?? { isOld: wasAllOld && cluster.nodes.every(({ isOld }) => isOld) },
    );
    tally.count({ key, call, tookMs: call.endMs - dueMs, failure, group });
  }
}

function end(call: Call, outcome: Call['outcome']): void {
  call.outcome = outcome;
  call.endMs = performance.now();
}

/** Returns the name of the coordinator. */
async function callLibrary(client: KvClient, key: Key, call: Call): Promise<string> {
  const namespace = NAMESPACES[key.mode];
  if (call.kind === 'get') {
    const read = await client.get(key.name, { namespace });
    const values = read.found ? read.values : [read];
    call.seen = values.map((one) => ({ text: one.text()?.trimEnd(), version: one.version }));
    if (read.context !== undefined) key.lastRead = { call, context: Uint8Array.from(read.context) };
    return read.coordinator;
  }
  if (call.kind === 'add') {
    const { value, coordinator } = await client.add(key.name, 1, { namespace });
    call.seen = [{ text: String(value) }];
    return coordinator;
  }
  if (call.kind === 'transfer') {
    const writes = [
      { kind: 'add', key: key.name, amount: 1 },
      { kind: 'add', key: `payer-of-${key.name}`, amount: -1 },
    ] as const;
    const { sums = [], coordinator } = await client.transact({ writes }, { namespace });
    call.seen = sums.map((sum) => ({ text: String(sum) }));
    return coordinator;
  }
  const options = { namespace, context: key.lastRead?.context };
  const { version, overwrittenBy, coordinator } = await (call.value === undefined
    ? client.delete(key.name, options)
    : client.put(key.name, call.value.padEnd(VALUE_BYTES), options));
  call.seen = [{ text: call.value, version, overwrittenBy }];
  return coordinator;
}

async function callRedis(
  connection: RedisConnection | undefined,
  key: Key,
  call: Call,
): Promise<void> {
  if (connection === undefined)
    throw new CallError('NOT_SENT', 'no Redis listener is connected', 'not_applied');
  assert(call.kind !== 'transfer', 'Redis clients make no transfers');
  const value = call.value === undefined ? [] : [call.value.padEnd(VALUE_BYTES)];
  const reply = await connection.call([COMMANDS[call.kind], key.name, ...value]);
  call.seen = [{ text: reply === null ? undefined : String(reply).trimEnd() }];
}
