import { KvError } from '../../core/errors.js';
import { isAvailable } from '../../core/features.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import type { ModeClient, ModeParts } from '../run/mode-workload.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { pick } from '../workload/key-space.js';
import { EVERYWHERE } from '../run/machine-states.js';
import { readerOf } from './payments.js';
import { Reading, type Reader } from './reading.js';
import { snapshotOf } from './spread-groups.js';
import type { Teller } from './teller.js';
import { ACCOUNTS, FLAG, HOLDS, OUTBOX } from './transfer.js';

const SERIAL = { namespace: NAMESPACE };
const AUDITED = [...ACCOUNTS, FLAG];
/** A snapshot is read this often, or until so many reads have failed, with pauses that are well within its lease. */
const SNAPSHOT = { rounds: 4, failures: 3, pauseMs: 3_000, leaseMs: 12_000 };

/** The programs that only read the bank. */
export class Auditors {
  readonly #parts: ModeParts;
  readonly #teller: Teller;
  readonly #random: Random;
  /** The keys that the consumer of the outbox has got. */
  readonly #consumed = new Set<string>();
  #lastKey = OUTBOX;

  constructor(parts: ModeParts, teller: Teller, random: Random) {
    this.#parts = parts;
    this.#teller = teller;
    this.#random = random;
  }

  async audit(caller: ModeClient): Promise<void> {
    const { client } = caller;
    const teller = this.#teller;
    const share = this.#random.nextFloat();
    if (share < 0.2) {
      const call = { kind: 'audit by transaction()', reads: AUDITED };
      // Reads that begin together are one moment. Those of two steps must be checked.
      const early = AUDITED.slice(0, share < 0.15 ? 7 : 0);
      const audit = async (t: Reader) =>
        getEach(t, AUDITED.slice(early.length), await getEach(t, early));
      await teller.read(caller, call, () => client.transaction(audit, SERIAL));
    } else if (share < 0.4 && this.#hasSnapshots()) {
      const call = { kind: 'audit by getMany()', reads: AUDITED };
      await teller.read(caller, call, async () => noted(await client.getMany(AUDITED, SERIAL)));
    } else if (share < 0.5) await this.#askNode();
    else {
      const reads = [pick(AUDITED, this.#random)];
      await teller.read(caller, { kind: 'get', reads }, () => getEach(readerOf(client), reads));
    }
  }

  /** Opens a snapshot, and reads it now and then for some seconds. Some callers forget to close it. */
  async holdSnapshot(caller: ModeClient): Promise<void> {
    if (!this.#hasSnapshots()) return;
    const { scheduler } = this.#parts.world.cluster;
    const teller = this.#teller;
    const random = this.#random;
    const startMs = scheduler.nowMs();
    const open = () => caller.client.snapshot({ leaseMs: SNAPSHOT.leaseMs, ...SERIAL });
    const snapshot = await teller.call(caller, { kind: 'snapshot()', reads: EVERYWHERE }, open);
    if (snapshot instanceof KvError) return;
    const opening = { startMs, endMs: scheduler.nowMs() };
    const reading = new Reading();
    teller.note('snapshot', reading, { startMs, cutMs: snapshot.cutMs });
    const scan = (prefix: string, reads = [prefix]) => {
      const options = {
        prefix,
        reverse: prefix !== '' && random.nextFloat() < 0.3,
        pageSize: pick([50, 1_000], random),
      };
      return { kind: 'scan of a snapshot', reads, run: () => reading.scan(snapshot, options) };
    };
    const getMany = async () => noted(await snapshot.getMany(AUDITED), reading);
    const reads = [
      { kind: 'getMany() of a snapshot', reads: AUDITED, run: getMany },
      { kind: 'get of a snapshot', reads: [FLAG], run: () => getEach(snapshot, [FLAG], reading) },
      scan(OUTBOX),
      scan('', EVERYWHERE),
    ];
    let failures = 0;
    for (let round = 0; round < SNAPSHOT.rounds; round++) {
      for (const { run, ...call } of [
        pick(reads, random),
        ...HOLDS.map(([, prefix]) => scan(prefix)),
      ]) {
        const end = await teller.call<unknown>(caller, { opening, ...call }, run);
        if (end instanceof KvError && ++failures === SNAPSHOT.failures) return;
      }
      await pause(caller.process, random.nextFloat() * SNAPSHOT.pauseMs);
    }
    if (random.nextFloat() < 0.8) await snapshot.close();
  }

  /** Reads the outbox on from the last key that any call has got. */
  async consume({ client }: ModeClient): Promise<void> {
    await this.#teller.attempt('scan of the outbox', async () => {
      for await (const entry of client.scan({
        prefix: OUTBOX,
        from: `${this.#lastKey}\0`,
        ...SERIAL,
      })) {
        this.#consumed.add(entry.keyText());
        if (entry.keyText() > this.#lastKey) this.#lastKey = entry.keyText();
      }
    });
  }

  /** @param keys all keys, after the last transfer */
  *problems(keys: Iterable<string>): Generator<string> {
    const passed = new Set([...keys].filter((key) => key > OUTBOX && key <= this.#lastKey));
    for (const key of passed.symmetricDifference(this.#consumed))
      yield `the consumer has ${passed.has(key) ? 'missed' : 'got the uncommitted'} ${key}`;
  }

  #hasSnapshots(): boolean {
    return isAvailable(this.#parts.world.cluster.settings, 'snapshots');
  }

  /** It goes to one node and has no retries. */
  async #askNode(): Promise<void> {
    const kind = 'audit by a node';
    await this.#teller.attempt(kind, async (startMs) => {
      const states = await snapshotOf(this.#parts.world.cluster, AUDITED, this.#random);
      this.#teller.note(kind, noted(states), { startMs });
    });
  }
}

async function getEach(reader: Reader, keys: readonly string[], reading = new Reading()) {
  await Promise.all(keys.map(async (key) => reading.note(key, await reader.get(key))));
  return reading;
}

/** @param results those of the audited keys */
function noted(results: readonly Parameters<Reading['note']>[1][], reading = new Reading()) {
  for (const [at, result] of results.entries()) reading.note(AUDITED[at]!, result);
  return reading;
}
