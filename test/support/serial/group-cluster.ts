import type { DataRequest } from '../../../src/core/messages.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import type { Step } from '../../../src/core/serial/steps.js';
import { firstKeyOf } from '../../../src/core/transaction.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import {
  CELLS,
  checkPartition,
  type Cell,
  type SerialCall,
  type SerialIntent,
  type SerialOutcome,
} from '../../../src/sim/serial/check-serial.js';
import {
  createNamespace,
  NAMESPACE,
  ONE_TAG,
  outcomeOf,
  transactionOf,
} from '../../../src/sim/serial/serial-calls.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../cluster/booted-cluster.js';

export const OWNERS = ['n1', 'n2', 'n3'] as const;
/** These are in another data centre and own nothing, so they send each step to an owner. */
export const [X, Y] = ['n4', 'n5'] as const;
const CALL_MS = 20_000;

type Intent = SerialIntent & { readonly id?: string };

/** A request between two nodes. Its kind is that of a step if it asks an owner to run one. */
export interface Message {
  readonly from: string;
  readonly to: string;
  readonly kind: string;
}

const CUT_OFF = { kind: 'failed', code: 'KV_UNREACHABLE', message: 'cut off' } as const;

/** Steps that a node has sent, and that the network has not delivered yet. */
interface Held {
  /** Delivers them, and holds no more. A second call delivers duplicates. */
  deliver(): void;
}

/** A cluster in which a test delays the steps of transactions on three keys, and records their history. */
export class GroupCluster extends BootedCluster {
  readonly #keys = new Map<Cell, string>();
  readonly #history: (SerialCall & Intent)[] = [];
  readonly #holds = new Map<string, (() => void)[]>();
  readonly #links = new Map<string, PeerLink>();
  /** Selects the requests that fail at once. */
  loses: (message: Message) => boolean = () => false;

  /**
   * With one replica, each key has another owner: `note` has n1, `a` has n2 and `b` has n3.
   * With `sharesTag`, `note` is in the partition of `b`.
   */
  static async open({ replicas = 3, graceMs = 3_600_000, sharesTag = false } = {}) {
    const stage = new GroupCluster(new Scheduler(eachTurn), 1);
    stage.startOptions = { vnodes: 4, repairCycleMs: graceMs };
    stage.settings = { ...stage.settings, graceMs, hintWindowMs: graceMs };
    stage.locationOf = (host) => ({ host, rack: 'rack1', dc: host < X ? 'dc1' : 'dc2' });
    stage.observer = {
      launched: ({ machine }, env) => {
        const link = env.transport.link.bind(env.transport);
        env.transport.link = (address) => stage.#steered(machine.name, link(address));
        return env;
      },
      up: () => undefined,
      failed: () => undefined,
    };
    await stage.boot(5);
    await createNamespace(stage, { replication: { dc1: replicas } });
    await stage.run(stage.at('n1').node.metadata.open(5_000));
    await stage.scheduler.advance(100);
    for (const [at, cell] of CELLS.entries())
      stage.#keys.set(
        cell,
        stage.keyWhere('n1', (all) => all.find((name) => name < X) === OWNERS[at]),
      );
    if (sharesTag) stage.#keys.set('note', `{${stage.#keyOf('b')}}note`);
    return stage;
  }

  /** Holds back the steps or accepts that a node sends to the partition of a cell. */
  hold(from: string, kind: Step['kind'] | 'accept', cell: Cell): Held {
    const name = `${from} ${kind} ${this.#keyOf(cell)}`;
    const sends: (() => void)[] = [];
    this.#holds.set(name, sends);
    return {
      deliver: () => {
        this.#holds.delete(name);
        if (sends.length === 0) throw new Error(`${from} has sent no ${kind} for ${cell}`);
        for (const send of sends) send();
      },
    };
  }

  /** Starts a call without advancing time. A repeat of an id adds nothing to the history. */
  async begin(client: string, intent: Intent): Promise<SerialOutcome> {
    const call: SerialCall = {
      client,
      startMs: this.scheduler.nowMs(),
      endMs: Infinity,
      outcome: { kind: 'unknown', code: 'pending' },
      ...intent,
    };
    if (intent.id === undefined || !this.#history.some(({ id }) => id === intent.id))
      this.#history.push(call);
    call.outcome = await new Promise((done) => {
      this.at(client).node.execute(this.#requestOf(intent), CALL_MS, (result) =>
        done(outcomeOf(intent, result)),
      );
    });
    call.endMs = this.scheduler.nowMs();
    return call.outcome;
  }

  /** Runs a call to its end, and gives the steps after its answer time to arrive. */
  async call(client: string, intent: Intent): Promise<SerialOutcome> {
    const outcome = await this.run(this.begin(client, intent));
    await this.scheduler.advance(50);
    return outcome;
  }

  /** Reads the cells, and returns the complaint about them or the history, if any. */
  async verdict(cells: readonly Cell[] = CELLS): Promise<string | undefined> {
    for (const get of cells)
      if ((await this.call(Y, { get })).kind !== 'saw') return `${get} cannot be read`;
    const verdict = checkPartition('the group', this.#history);
    return typeof verdict === 'object' ? verdict.message : verdict;
  }

  #keyOf(cell: Cell): string {
    const key = this.#keys.get(cell);
    assert(key !== undefined, 'every cell has a key');
    return key;
  }

  #requestOf({ get, id, ...intent }: Intent): ClientRequest {
    const common = { namespace: NAMESPACE, level: '', trace: false };
    if (get !== undefined) return { kind: 'get', key: utf8Encode(this.#keyOf(get)), ...common };
    const layout = { ...ONE_TAG, keyOf: (_: string, cell: Cell) => this.#keyOf(cell) };
    const transaction = transactionOf({ partition: '', layout, ...intent });
    const key = firstKeyOf(transaction);
    return { kind: 'transact', key, id, version: undefined, ...transaction, ...common };
  }

  #steered(from: string, link: PeerLink): PeerLink {
    const data = link.data.bind(link);
    const forward = link.forward.bind(link);
    this.#links.set(`${from} ${link.address.nodeId}`, link);
    // A test chooses the replicas that each message reaches, so none goes through a forwarder.
    link.forward = ({ request, remainingMs, targets }, done) => {
      if (targets.length === 0) forward({ request, remainingMs, targets }, done);
      else link.data(request, remainingMs, done);
      for (const target of targets)
        this.#links.get(`${from} ${target.nodeId}`)?.data(request, remainingMs, target.done);
    };
    link.data = (request, remainingMs, done) => {
      const body = request.kind === 'serial' ? request.body : undefined;
      const kind = body?.kind === 'amend' ? body.step.kind : kindOf(request);
      const held = this.#holds.get(`${from} ${kind} ${utf8Decode(request.key)}`);
      let answer = done;
      const send = (): void => {
        if (this.loses({ from, to: link.address.host, kind: kindOf(request) })) answer(CUT_OFF);
        else data(request, remainingMs, answer);
        answer = () => undefined;
      };
      if (held === undefined) send();
      else held.push(send);
    };
    return link;
  }
}

function kindOf(request: DataRequest): string {
  if (request.kind !== 'serial') return request.kind;
  return request.body.kind === 'step' ? request.body.step.kind : request.body.kind;
}
