import type { Random } from '../../env/random.js';
import { assert } from '../../stdx/assert.js';
import { awaitRepair } from '../run/convergence.js';
import type { ModeClient, ModeParts, ModeWorkload } from '../run/mode-workload.js';
import type { CallEnd } from '../run/success-watch.js';
import { chanceOf } from '../run/world.js';
import { pick } from '../workload/key-space.js';
import {
  CELLS,
  checkGroup,
  describeCall,
  type RedisCall,
  type RedisIntent,
  type RedisOutcome,
  type Words,
} from './check-redis.js';
import { NAMESPACE, SimListeners, type ReplyText, type SimRedisClient } from './sim-listeners.js';

/** Groups of keys that rest long enough to be purged, or moved while nobody uses them. */
const COLD = 10;
/** The contended group changes this often, which keeps each history short enough to check. */
const HOT_MS = 1_000;
/** Clients start on a common beat, so that their commands share batches and compete. */
const BEAT_MS = 500;
const JITTER_MS = 8;
const CONNECTIONS_EACH = 2;
/** A client gives up on a listener after this time, as go-redis and redis-py do. */
const PATIENCE_MS = 5_000;
const SHORT_TTL_MAX_MS = 500;
/** Longer than any run, in seconds. */
const LONG_TTL = '100000000';
const SETTLE_MS = 60_000;
const READS = 5;
const READ_AGAIN_MS = 3_000;
const READ_ALL: RedisIntent = {
  commands: [
    ['MGET', 'count', 'lock'],
    ['HGET', 'hash', 'field'],
  ],
  isTransaction: true,
};

/** A listener that wakes from a long pause must not run what its client has given up on. */
const OVERDUE: RedisOutcome = { kind: 'not_applied', text: 'overdue' };

/** An application with one connection at a time. */
interface Worker extends Pick<ModeClient, 'name' | 'process'> {
  readonly random: Random;
  connection?: SimRedisClient | undefined;
}

/** Counters, locks, transactions and pipelines through the Redis listeners of all nodes. */
export class RedisWorkload implements ModeWorkload {
  readonly #parts: ModeParts;
  readonly #listeners: SimListeners;
  readonly #histories = new Map<string, RedisCall[]>();
  readonly #workers: Worker[] = [];
  #count = 0;
  #busy = 0;
  #stopped = false;

  constructor(parts: ModeParts) {
    const { world, options } = parts;
    this.#parts = parts;
    this.#listeners = new SimListeners(
      world.cluster.scheduler,
      chanceOf(options.seed, 'listeners'),
    );
  }

  async start(clients: readonly ModeClient[]): Promise<void> {
    const { cluster } = this.#parts.world;
    // The first write creates the namespace.
    const first = this.#listeners.connect(cluster.at('n1'));
    const [reply] = await cluster.scheduler.settle(
      Promise.all(first.send([['SET', 'first', '1']])),
      SETTLE_MS,
    );
    assert(reply === 'OK', `the first write succeeds, but got ${reply ?? 'no reply'}`);
    first.close();
    for (const client of clients)
      for (let i = 1; i <= CONNECTIONS_EACH; i++) this.#next(this.#addWorker(client, i));
  }

  stop(): void {
    this.#stopped = true;
  }

  async audit(auditor: ModeClient): Promise<void> {
    const { world, findings } = this.#parts;
    await world.cluster.scheduler.until(() => this.#busy === 0, SETTLE_MS);
    const groups = [...this.#histories.keys()];
    const worker = this.#addWorker(auditor, 1);
    for (const group of groups) await this.#finalRead(worker, group);
    for (const { connection } of this.#workers) connection?.close();
    const keys = groups.flatMap((group) => CELLS.map((cell) => keyOf(group, cell)));
    await awaitRepair(world, { namespace: NAMESPACE, keys }, findings);
  }

  check(): ReturnType<ModeWorkload['check']> {
    let undecided = 0;
    for (const [group, history] of this.#histories) {
      const verdict = checkGroup(group, history);
      if (verdict === 'undecided') undecided += 1;
      else if (verdict !== undefined) this.#parts.findings.take(verdict);
    }
    const calls = [...this.#histories.values()].flat();
    const count = (kind: RedisOutcome['kind']): number =>
      calls.filter(({ outcome }) => outcome.kind === kind).length;
    const acknowledged = count('replied');
    return {
      operations: {
        total: calls.length,
        acknowledged,
        failed: count('not_applied'),
        unknown: count('unknown'),
      },
      linearized: { keys: this.#histories.size, operations: acknowledged, undecided },
    };
  }

  #addWorker({ name, process }: ModeClient, number: number): Worker {
    const own = `${name}.${number}`;
    const worker = {
      name: own,
      process,
      random: chanceOf(this.#parts.options.seed, `redis ${own}`),
    };
    this.#workers.push(worker);
    return worker;
  }

  async #finalRead(worker: Worker, group: string): Promise<void> {
    const { scheduler } = this.#parts.world.cluster;
    for (let i = 0; i < READS; i++) {
      const [outcome] = await scheduler.settle(this.#send(worker, group, [READ_ALL]), SETTLE_MS);
      if (outcome?.kind === 'replied') return;
      await scheduler.advance(READ_AGAIN_MS);
    }
    this.#parts.findings.add('not-converged', `${group} cannot be read`, { key: group });
  }

  #next(worker: Worker): void {
    const { scheduler } = this.#parts.world.cluster;
    const { random, process } = worker;
    const beatMs = BEAT_MS * pick([1, 2], random) - (scheduler.nowMs() % BEAT_MS);
    process.after((random.nextFloat() < 0.3 ? 0 : beatMs) + random.nextFloat() * JITTER_MS, () => {
      if (this.#stopped) return;
      const group =
        random.nextFloat() < 0.1
          ? groupOf('cold', random.nextU32() % COLD)
          : groupOf('hot', Math.floor(scheduler.nowMs() / HOT_MS));
      this.#busy += 1;
      void this.#act(worker, group).then(() => {
        this.#busy -= 1;
        if (random.nextFloat() < 0.05) worker.connection?.close();
        this.#next(worker);
      });
    });
  }

  async #act(worker: Worker, group: string): Promise<void> {
    const { random } = worker;
    const send = (...intents: RedisIntent[]) => this.#send(worker, group, intents);
    const token = (): string => `v${++this.#count}`;
    const own = token();
    const share = random.nextFloat();
    if (share < 0.15) {
      const expires = random.nextFloat() < 0.3;
      const ttl = expires
        ? ['PX', `${1 + (random.nextU32() % SHORT_TTL_MAX_MS)}`]
        : ['EX', LONG_TTL];
      const [taken] = await send({ commands: [['SET', 'lock', own, 'NX', ...ttl]], expires });
      if (taken?.text === 'OK') await send({ commands: [['DELIFEQ', 'lock', own]] });
    } else if (share < 0.3) {
      const [watched] = await send({ commands: [['WATCH', 'lock']], watch: own });
      const commands: Words[] = [['GETSET', 'lock', own], increment(random)];
      // A new connection would have no watch.
      if (watched?.kind === 'replied' && worker.connection?.isOpen === true)
        await send({ commands, isTransaction: true, watch: own });
      else worker.connection?.close();
    } else {
      const length = pick([1, 1, 1, 2, 5], random);
      await send(...Array.from({ length }, () => chooseIntent(token(), random)));
    }
  }

  /** Sends operations in one write, and records them. */
  async #send(
    worker: Worker,
    group: string,
    intents: readonly RedisIntent[],
  ): Promise<RedisOutcome[]> {
    const { world, options, levels } = this.#parts;
    const { scheduler } = world.cluster;
    const connection = this.#connectionOf(worker);
    if (connection === undefined) return [];
    const common = { client: worker.name, pipeline: ++this.#count, startMs: scheduler.nowMs() };
    const commands = intents.map((intent) => wireCommandsOf(group, intent));
    const replies = connection.send(commands.flat());
    let isOverdue = false;
    const patience = scheduler.after(PATIENCE_MS, () => {
      ({ isOverdue } = connection);
      connection.close();
    });
    const history = this.#histories.getOrInsert(group, []);
    const outcomes = intents.map(async (intent, at) => {
      const outcome: RedisOutcome = { kind: 'unknown', text: 'pending' };
      const call: RedisCall = { endMs: Infinity, outcome, ...common, ...intent };
      history.push(call);
      const reply = await replies.splice(0, commands[at]!.length).pop();
      call.outcome = isOverdue ? OVERDUE : outcomeOf(intent, reply);
      call.endMs = scheduler.nowMs();
      levels.successes.count(kindOf(group, intent), endOf(call.outcome));
      const text = describeCall(call);
      scheduler.trace.text(text);
      if (group === options.follow) world.timeline.add(worker.name, text);
      return call.outcome;
    });
    const all = await Promise.all(outcomes);
    patience.cancel();
    return all;
  }

  #connectionOf(worker: Worker): SimRedisClient | undefined {
    if (worker.connection?.isOpen === true) return worker.connection;
    worker.connection?.close();
    const nodes = this.#parts.world.cluster
      .running()
      .filter(
        ({ node, process }) => !process.paused() && node.readiness.refusesClients() === undefined,
      );
    worker.connection =
      nodes.length === 0 ? undefined : this.#listeners.connect(pick(nodes, worker.random));
    return worker.connection;
  }
}

/** Every other group has no hash tag, so that each of its keys is in another partition. */
function groupOf(kind: string, number: number): string {
  return number % 2 === 1 ? `${kind}-${number}` : `{${kind}-${number}}`;
}

function keyOf(group: string, cell: string): string {
  return `${group}:${cell}`;
}

function wireCommandsOf(group: string, { commands, isTransaction }: RedisIntent): string[][] {
  const isCell = (word: string): boolean => CELLS.some((cell) => cell === word);
  const own = commands.map((words) =>
    words.map((word) => (isCell(word) ? keyOf(group, word) : word)),
  );
  return isTransaction === true ? [['MULTI'], ...own, ['EXEC']] : own;
}

function kindOf(group: string, { commands, isTransaction }: RedisIntent): string {
  const names = commands.map(([name]) => name).join(' and ');
  const kind = isTransaction === true ? `MULTI with ${names}` : names;
  return group.startsWith('{') ? kind : `${kind} without a tag`;
}

function endOf({ kind, text }: RedisOutcome): CallEnd {
  if (kind === 'replied') return 'succeeded';
  return text === 'changed' ? 'refused' : 'failed';
}

/** Any other error counts as a reply, which no order explains. */
function outcomeOf({ watch }: RedisIntent, reply: ReplyText | undefined): RedisOutcome {
  if (reply === undefined) return { kind: 'unknown', text: 'closed' };
  // EXEC may fail without a cause in the history, for example when a tombstone is purged.
  if (watch !== undefined && reply === 'nil') return { kind: 'not_applied', text: 'changed' };
  const [, code, outcome] =
    /^-ERR (KV_(?!INTERNAL)\w+) (not applied|outcome unknown):/.exec(reply) ?? [];
  if (code === undefined) return { kind: 'replied', text: reply };
  return { kind: outcome === 'not applied' ? 'not_applied' : 'unknown', text: code };
}

function increment(random: Random): Words {
  return ['INCRBY', 'count', `${1 + (random.nextU32() % 1_000)}`];
}

function chooseIntent(token: string, random: Random): RedisIntent {
  const amount = 1 + (random.nextU32() % 1_000);
  const credit: Words = ['HINCRBY', 'hash', 'field', `${amount}`];
  const expire: Words = ['EXPIRE', 'count', LONG_TTL];
  const commands = pick<readonly Words[]>(
    [
      [increment(random)],
      [increment(random)],
      [expire],
      [['GET', 'count']],
      [['GET', 'lock']],
      [['MGET', 'count', 'lock']],
      [['SET', 'lock', token]],
      [['MSET', 'count', `${amount}`, 'lock', token]],
      [['GETSET', 'lock', token]],
      [['DEL', 'lock']],
      [credit],
      [increment(random), expire],
      [['INCRBY', 'count', `${-amount}`], credit],
      [
        ['SET', 'lock', token],
        ['DEL', 'lock'],
      ],
      READ_ALL.commands,
    ],
    random,
  );
  return { commands, isTransaction: commands.length > 1 };
}
