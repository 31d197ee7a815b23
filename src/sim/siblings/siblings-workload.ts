import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { formatVersion, type Version } from '../../core/version/version.js';
import type { Random } from '../../env/random.js';
import { distinct, scopesOf } from '../check/scopes.js';
import { destroysRecords } from '../faults/fault-parts.js';
import { awaitRepair } from '../run/convergence.js';
import type { ModeClient, ModeParts, ModeWorkload } from '../run/mode-workload.js';
import { chanceOf } from '../run/world.js';
import { pick } from '../workload/key-space.js';
import { checkSiblings, type SeenValue, type SiblingOperation } from './check-siblings.js';

const NAMESPACE = 'siblings';
/** Contended keys, used at quorum or above. */
const HOT = numbered('cart', 4);
/** Keys that are used at any level and with TTLs. */
const MIXED = numbered('mixed', 8);
/** Keys that rest long enough for their tombstones to be purged. */
const COLD = numbered('cold', 40);
/** No client merges this key, so it reaches the limit on siblings. */
const UNMERGED_KEY = 'pile';
const KEYS = [...HOT, ...MIXED, ...COLD, UNMERGED_KEY];

const STRONG = ['quorum', 'quorum', 'quorum', 'quorum', 'quorum', 'local-quorum', 'all'];
const LEVELS = [...STRONG, 'one', 'one', 'one', 'local-one'];
const DC_STRONG = [
  ...['local-quorum', 'local-quorum', 'local-quorum', 'local-quorum', 'local-quorum'],
  ...['local-quorum', 'each-quorum', 'each-quorum', 'quorum', 'quorum', 'all'],
];
const DC_LEVELS = [...DC_STRONG, 'local-one', 'local-one', 'local-one', 'one'];
/** Mean time between a client's actions, per data centre: each adds as much work again. */
const THINK_MS = 500;
const TTL_MAX_MS = 30_000;
/** Large enough that the store indexes only the head of the set. */
const LARGE_BYTES = 3_000;
const SETTLE_MS = 3 * LIMITS.clientTotalMs;
/** Attempts at each final read, and the delay between them. */
const READS = 5;
const READ_AGAIN_MS = 3_000;

/** A context, and the operation that returned it. */
interface KnownContext {
  readonly context: Uint8Array | undefined;
  readonly from: SiblingOperation;
}

interface Session extends ModeClient {
  readonly random: Random;
  /** The latest context of each key, however stale. */
  readonly known: Map<string, KnownContext>;
}

interface Intent extends Pick<SiblingOperation, 'kind' | 'key'> {
  readonly level: string;
  readonly known?: KnownContext | undefined;
  readonly ttlMs?: number | undefined;
  readonly sizeBytes?: number | undefined;
  readonly isFinal?: boolean | undefined;
}

/** Clients that read, merge, delete and write blindly or with stale contexts. */
export class SiblingsWorkload implements ModeWorkload {
  readonly #parts: ModeParts;
  readonly #history: SiblingOperation[] = [];
  #stopped = false;

  constructor(parts: ModeParts) {
    this.#parts = parts;
  }

  async start(clients: readonly ModeClient[]): Promise<void> {
    const { cluster } = this.#parts.world;
    const namespace = {
      name: NAMESPACE,
      mode: 'siblings',
      replication: undefined,
      defaultTtlMs: undefined,
      defaultLevel: 'quorum',
    } as const;
    const created = cluster
      .at('n1')
      .node.metadata.change(
        ({ metadata }) =>
          metadata.namespaces.some(({ name }) => name === NAMESPACE)
            ? undefined
            : { kind: 'create-namespace', namespace },
        SETTLE_MS,
      );
    await cluster.scheduler.settle(created, SETTLE_MS);
    for (const client of clients) this.#next(this.#sessionOf(client));
  }

  stop(): void {
    this.#stopped = true;
  }

  async audit(auditor: ModeClient): Promise<void> {
    const { world, findings, options, schedule } = this.#parts;
    const { scheduler } = world.cluster;
    const pending = (): SiblingOperation[] =>
      this.#history.filter(({ endMs }) => endMs === Infinity);
    await scheduler.reached(() => pending().length === 0, SETTLE_MS);
    for (const { client, kind, key } of pending())
      findings.add('waits-for-ever', `${client} never got a result for its ${kind} of ${key}`, {
        key,
      });
    await awaitRepair(world, { namespace: NAMESPACE, keys: KEYS }, findings);
    const isFinal =
      options.ringChanges !== true &&
      options.heal !== true &&
      !schedule.some(destroysRecords) &&
      !schedule.some(({ fault }) => ['rollback', 'clone'].includes(fault.kind));
    const session = this.#sessionOf(auditor);
    for (const key of KEYS) {
      for (let i = 0; i < READS && !session.known.has(key); i++) {
        if (i > 0) await scheduler.advance(READ_AGAIN_MS);
        await scheduler.settle(
          this.#run(session, { kind: 'get', key, level: 'all', isFinal }),
          SETTLE_MS,
        );
      }
      if (!session.known.has(key))
        findings.add('not-converged', `${key} cannot be read from all replicas`, { key });
    }
  }

  check(): ReturnType<ModeWorkload['check']> {
    const { world, findings, options } = this.#parts;
    const { graceMs } = world.cluster.settings;
    for (const key of KEYS) {
      const history = this.#history.filter((operation) => operation.key === key);
      const found = scopesOf(options.dcs).flatMap((scope) =>
        checkSiblings(history, graceMs, scope),
      );
      for (const violation of distinct(found)) findings.take(violation);
    }
    const count = (wanted: SiblingOperation['outcome']): number =>
      this.#history.filter(({ outcome }) => outcome === wanted).length;
    return {
      operations: {
        total: this.#history.length,
        acknowledged: count('ok'),
        failed: count('not_applied'),
        unknown: count('unknown'),
      },
      linearized: { keys: 0, operations: 0, undecided: 0 },
    };
  }

  #sessionOf(client: ModeClient): Session {
    const random = chanceOf(this.#parts.options.seed, `siblings ${client.name}`);
    return { random, known: new Map(), ...client };
  }

  #next(session: Session): void {
    const thinkMs = THINK_MS * (this.#parts.options.dcs ?? 1);
    session.process.after(session.random.nextFloat() * 2 * thinkMs, () => {
      if (this.#stopped) return;
      // `#run` handles KvError. Any other error is a bug and stops the simulation.
      void this.#act(session).then(() => {
        this.#next(session);
      });
    });
  }

  async #act(session: Session): Promise<void> {
    const { random } = session;
    const chance = (share: number): boolean => random.nextFloat() < share;
    const keys = chance(0.08) ? COLD : pick([HOT, HOT, MIXED, MIXED, [UNMERGED_KEY]], random);
    const key = pick(keys, random);
    const { dcs = 1 } = this.#parts.options;
    const [strong, levels] = dcs === 1 ? [STRONG, LEVELS] : [DC_STRONG, DC_LEVELS];
    const level = (): string => pick(keys === HOT ? strong : levels, random);
    if (key === UNMERGED_KEY) {
      await this.#run(session, { kind: chance(0.2) ? 'get' : 'put', key, level: level() });
      return;
    }
    if (chance(0.6)) {
      await this.#run(session, { kind: 'get', key, level: level() });
      if (chance(0.5)) return;
    }
    const known = chance(0.25) ? undefined : session.known.get(key);
    const kind = known !== undefined && chance(keys === COLD ? 0.7 : 0.2) ? 'delete' : 'put';
    const ttlMs = keys !== HOT && chance(0.3) ? 500 + (random.nextU32() % TTL_MAX_MS) : undefined;
    const sizeBytes = chance(0.05) ? LARGE_BYTES : 0;
    await this.#run(session, { kind, key, level: level(), known, ttlMs, sizeBytes });
  }

  async #run(session: Session, intent: Intent): Promise<void> {
    const { cluster, clocks, timeline } = this.#parts.world;
    const { kind, key, level, ttlMs, known, isFinal = false } = intent;
    const name = kind === 'put' ? `${session.name}.${this.#history.length}` : undefined;
    const operation: SiblingOperation = {
      client: session.name,
      kind,
      key,
      level,
      isFinal,
      name,
      ttlMs,
      basis: known?.from,
      startMs: cluster.scheduler.nowMs(),
      endMs: Infinity,
      lowestWallMs: clocks.lowestMs(),
      highestWallMs: Infinity,
      outcome: 'unknown',
      values: [],
    };
    this.#history.push(operation);
    if (ttlMs !== undefined) clocks.follow(operation);
    const about = { client: session.name, kind, namespace: NAMESPACE, key, level };
    const ended = (how: readonly Version[] | KvError): void =>
      this.#parts.levels.ended({ startMs: operation.startMs, result: how, ...about });
    let result: string;
    try {
      const { values, versions, context } = await send(session.client, intent, name ?? '');
      operation.outcome = 'ok';
      operation.values = values;
      if (context !== undefined) session.known.set(key, { context, from: operation });
      result = describeValues(values);
      ended(versions);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      operation.outcome = error.outcome === 'unknown' ? 'unknown' : 'not_applied';
      result = `${error.code}, ${operation.outcome}`;
      ended(error);
    }
    operation.endMs = cluster.scheduler.nowMs();
    operation.lowestWallMs = Math.min(operation.lowestWallMs, clocks.lowestMs());
    operation.highestWallMs = clocks.highest().expiryMs;
    cluster.scheduler.trace.text(result);
    if (key !== this.#parts.options.follow) return;
    const after = known === undefined ? '' : ` after seeing ${describeValues(known.from.values)}`;
    timeline.add(session.name, `${kind} ${name ?? key} at ${level}${after}: ${result}`);
  }
}

interface Sent {
  readonly values: readonly SeenValue[];
  /** The dots of the values. */
  readonly versions: readonly Version[];
  readonly context: Uint8Array | undefined;
}

async function send(
  client: KvClient,
  { kind, key, level, known, ttlMs, sizeBytes = 0 }: Intent,
  name: string,
): Promise<Sent> {
  const options = { namespace: NAMESPACE, level };
  if (kind === 'get') {
    const read = await client.get(key, options);
    const values = read.values.map((one) => ({
      name: one.text().replace(/\|\.*$/, ''),
      dot: one.version === undefined ? '' : formatVersion(one.version),
      expiresAtMs: one.expiresAtMs,
    }));
    const versions = read.values.flatMap(({ version }) => version ?? []);
    return { values, versions, context: read.context };
  }
  const write = { context: known?.context, ...options };
  if (kind === 'delete')
    return { values: [], versions: [], context: (await client.delete(key, write)).context };
  const value = `${name}|`.padEnd(sizeBytes, '.');
  const { version, context } = await client.put(key, value, { ttlMs, ...write });
  const values = [{ name, dot: formatVersion(version), expiresAtMs: undefined }];
  return { values, versions: [version], context };
}

function describeValues(values: readonly SeenValue[]): string {
  return `[${values.map(({ name }) => name).join(', ')}]`;
}

function numbered(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}-${i + 1}`);
}
