import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientResult } from '../../core/operations.js';
import type { KeyState } from '../../core/snapshot.js';
import type { Random } from '../../env/random.js';
import { assert } from '../../stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { Prng } from '../../stdx/prng.js';
import {
  CELLS,
  noteOf,
  type Cell,
  type SerialCall,
  type SerialIntent,
  type SerialOutcome,
} from '../serial/check-serial.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { chooseIntent, type Groups } from '../serial/serial-workload.js';
import type { SimCluster } from '../sim-cluster.js';
import { pick } from '../workload/key-space.js';

/** Few tags make some groups keep two cells in one partition. */
const TAGS_OF_A_GROUP = 8;
const COUNTERS = ['a', 'b'] as const;
const LOCK_MAX_MS = 600;

/** Puts the cells of a group into several partitions. */
export class SpreadGroups implements Groups {
  readonly #cluster: SimCluster;
  readonly #random: Random;

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  keyOf(group: string, cell: Cell): string {
    return `{${group}.${Prng.named(`${group} ${cell}`).int(TAGS_OF_A_GROUP)}}:${cell}`;
  }

  /** Takes a snapshot of the group, or scans the tag of one counter. */
  async scan(client: KvClient, group: string, reverse?: boolean): Promise<SerialOutcome> {
    if (this.#random.nextFloat() < 0.25) {
      const cell = pick(COUNTERS, this.#random);
      const prefix = this.keyOf(group, cell);
      let value = '';
      for await (const entry of client.scan({ prefix, reverse, namespace: NAMESPACE }))
        value = entry.text();
      return { kind: 'scanned', version: '', [cell]: value };
    }
    const keys = CELLS.map((cell) => this.keyOf(group, cell));
    const states = await snapshotOf(this.#cluster, keys, this.#random);
    // A moment need not order unrelated writes by real time, so only the bank's accounts check that it is one.
    const at = this.#random.nextU32() % CELLS.length;
    const value = states[at]?.value;
    return { kind: 'scanned', version: '', [CELLS[at]!]: value ? utf8Decode(value).trimEnd() : '' };
  }

  /** Adds snapshots, short locks, deletions of counters, and tests of one cell that guard another. */
  chooseIntent(name: string, history: readonly SerialCall[], random: Random): SerialIntent {
    if (random.nextFloat() < 0.6) return chooseIntent(name, history, random);
    const tested = pick(COUNTERS, random);
    const changes = [
      { cell: tested === 'a' ? 'b' : 'a', add: 1 + (random.nextU32() % 1_000) },
    ] as const;
    const lock = history.map(noteOf).findLast((one) => one !== undefined) ?? { is: '' };
    const ttlMs = 1 + (random.nextU32() % LOCK_MAX_MS);
    const skewed = { tests: [{ cell: tested, is: lastSeen(history, tested) }], changes };
    return pick<SerialIntent>(
      [
        { isScan: true },
        skewed,
        skewed,
        { tests: [{ cell: tested, is: '' }], changes },
        { changes: [{ cell: tested, set: '' }, ...changes] },
        { tests: [{ cell: 'note', ...lock }], changes },
        { changes: [{ cell: 'note', set: name, ttlMs }, ...changes] },
      ],
      random,
    );
  }
}

export function isInGroup(key: string): boolean {
  return /^\{(?:hot|cold)-/.test(key);
}

/** The value of a counter in the latest result that shows it. */
function lastSeen(history: readonly SerialCall[], cell: Cell): string {
  const values = history.map(({ outcome, changes = [] }) => {
    if (outcome.kind === 'saw') return outcome.cell === cell ? outcome.value : undefined;
    if (outcome.kind === 'scanned') return outcome[cell];
    if (changes.some((one) => one.cell === cell && 'set' in one)) return '';
    const at = changes.filter((one) => 'add' in one).findIndex((one) => one.cell === cell);
    return outcome.kind === 'applied' ? outcome.sums[at]?.toString() : undefined;
  });
  return values.findLast((value) => value !== undefined) ?? '';
}

/** Asks a node for a snapshot, as its Redis listener does. @throws KvError */
export async function snapshotOf(
  cluster: SimCluster,
  names: readonly string[],
  random: Random,
): Promise<readonly KeyState[]> {
  const running = cluster.running();
  if (running.length === 0) throw new KvError('KV_UNREACHABLE', 'no node is running');
  const { node, process } = pick(running, random);
  const keys = names.map((name) => utf8Encode(name));
  const query = { namespace: NAMESPACE, key: keys[0]!, keys, keysOnly: false };
  const request = { kind: 'snapshot', level: '', trace: false, ...query } as const;
  const result = await new Promise<ClientResult | KvError>((done) => {
    process.after(0, () => node.execute(request, LIMITS.requestMs, done));
    cluster.scheduler.after(LIMITS.clientTotalMs, () =>
      done(new KvError('KV_READ_TIMEOUT', 'the node is dead or paused')),
    );
  });
  if (result instanceof KvError) throw result;
  assert(result.kind === 'read' && result.snapshot !== undefined, 'the result has a snapshot');
  return result.snapshot.entries;
}
