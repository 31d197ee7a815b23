import { KvError } from '../../../src/core/errors.js';
import type { DataReply, DataRequest } from '../../../src/core/messages.js';
import type { MetadataChange, NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import type { PageRequestBody } from '../../../src/core/scan/scan-messages.js';
import type { KeyValue } from '../../../src/core/serial/serial-messages.js';
import { STATE_KEYS, STATE_KIND } from '../../../src/core/serial/state-format.js';
import type { Version } from '../../../src/core/version/version.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import {
  checkPartition,
  type SerialCall,
  type SerialOutcome,
} from '../../../src/sim/serial/check-serial.js';
import {
  createNamespace,
  keyOf,
  NAMESPACE,
  outcomeOf,
  transactionOf,
  type TargetedIntent,
} from '../../../src/sim/serial/serial-calls.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../cluster/booted-cluster.js';

/** A, B and C own the partition, and D is the spare node in dc1. X and Y, in dc2, only coordinate. */
export const [D, A, B, C, X, Y] = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'] as const;

const STEERED = ['inspect', 'prepare', 'accept', 'offer', 'commit', 'write'] as const;
const CUT_OFF = { kind: 'failed', code: 'KV_UNREACHABLE', message: 'cut off' } as const;

/** The nodes that each kind of message reaches. Kinds that are not listed reach none. */
type Reach = Partial<Record<(typeof STEERED)[number], readonly string[]>> & {
  /** Accepts and offers for these nodes wait for `release`. */
  readonly holds?: readonly string[];
};

export type Intent = Omit<TargetedIntent, 'partition'> & {
  readonly timeoutMs?: number;
  /** Sends a version in place of the id, as a library does. A repeat of the id is then a retry. */
  readonly isGenerated?: boolean;
  /** How long ago that version was issued. */
  readonly ageMs?: number;
};

/** Reaches these replicas with everything but commits and hints. */
export function via(...nodes: readonly string[]): Reach {
  return { inspect: nodes, prepare: nodes, accept: nodes, offer: nodes };
}

/** A cluster in which a test steers the messages of one serial partition, and records its history. */
export class SerialCluster extends BootedCluster {
  partition = '';
  /** An owner that takes no part in the repairs that D drives, as if it were down. */
  absent: string | undefined;
  /** Keeps a move from finishing, after it has dealt with the open proposals. */
  stallsMoves = false;
  /** Runs before a request for a page leaves for a peer. */
  beforePage: ((body: PageRequestBody) => Promise<void>) | undefined;
  readonly #history: SerialCall[] = [];
  readonly #versions = new Map<string, Version>();
  /** The partitions that hold the claims of ids. Their messages are not steered. */
  readonly #claims = new Set<string>();
  readonly #reach = new Map<string, Reach>();
  readonly #held = new Map<string, (() => void)[]>();
  /** The newest link of each pair, because a peer's restart replaces it while messages are held. */
  readonly #steeredLinks = new Map<string, PeerLink>();
  readonly #senders = new Map<string, PeerLink['data']>();
  /** D's links, by peer. */
  readonly #links = new Map<string, PeerLink>();

  static async open({
    graceMs,
    ...spec
  }: Partial<NamespaceSpec> & {
    readonly graceMs?: number;
  } = {}): Promise<SerialCluster> {
    const stage = new SerialCluster(new Scheduler(eachTurn), 1);
    stage.startOptions = { vnodes: 4, repairCycleMs: graceMs ?? 3_600_000 };
    if (graceMs !== undefined)
      stage.settings = { ...stage.settings, graceMs, hintWindowMs: graceMs };
    stage.locationOf = (host) => ({
      host,
      rack: 'rack1',
      dc: host === X || host === Y ? 'dc2' : 'dc1',
    });
    stage.observer = {
      launched: ({ machine }, env) => {
        const link = env.transport.link.bind(env.transport);
        env.transport.link = (address) => stage.#steered(machine.name, link(address));
        return env;
      },
      up: () => undefined,
      failed: () => undefined,
    };
    await stage.boot(6);
    await createNamespace(stage, { replication: { dc1: 3 }, ...spec });
    await stage.run(stage.at(D).node.metadata.open(5_000));
    await stage.scheduler.advance(100);
    stage.partition = stage.keyWhere(
      D,
      (replicas) => !replicas.includes(D) && replicas.find((name) => name < X) === A,
    );
    return stage;
  }

  get namespaceId(): number {
    return namespaceNamed(this.view(D).metadata.namespaces, NAMESPACE).id;
  }

  /** Limits the messages that a node sends; without `reach`, lifts the limit. */
  steer(from: string, reach?: Reach): void {
    if (reach === undefined) this.#reach.delete(from);
    else this.#reach.set(from, reach);
  }

  /** Keeps the owners from finishing open proposals. */
  silenceOwners(): void {
    for (const owner of [A, B, C]) this.steer(owner, {});
  }

  /** Sends a node's delayed accepts, and lifts its limit. */
  release(from: string): void {
    for (const send of this.#held.get(from)?.splice(0) ?? []) send();
    this.steer(from);
  }

  requestOf(intent: Intent): ClientRequest {
    const { partition } = this;
    const common = {
      namespace: NAMESPACE,
      level: '',
      trace: true,
      key: utf8Encode(keyOf(partition, intent.get ?? 'note')),
    };
    if (intent.get !== undefined) return { kind: 'get', ...common };
    if (intent.id !== undefined) this.#claims.add(intent.id);
    return {
      kind: 'transact',
      id: intent.isGenerated === true ? undefined : intent.id,
      version: intent.isGenerated === true ? this.#versionOf(intent) : undefined,
      ...transactionOf({ partition, ...intent }),
      ...common,
    };
  }

  #versionOf({ id = '', ageMs = 0 }: Intent): Version {
    const ms = Math.floor(this.machine(D).clock.wallMs()) - ageMs;
    const version = this.#versions.get(id) ?? {
      ms,
      logical: 0,
      writerHi: 1 << 20,
      writerLo: this.#versions.size,
    };
    this.#versions.set(id, version);
    return version;
  }

  send(name: string, request: ClientRequest, timeoutMs = 2_000): Promise<ClientResult | KvError> {
    return new Promise((done) => {
      this.at(name).node.execute(request, timeoutMs, done);
    });
  }

  /** Starts a call without advancing time. A repeat of an id extends the first call with it. */
  async begin(client: string, intent: Intent): Promise<SerialOutcome> {
    const first = this.#history.find((call) => 'id' in call && call.id === intent.id);
    const call: SerialCall = first ?? {
      client,
      startMs: this.scheduler.nowMs(),
      endMs: Infinity,
      outcome: { kind: 'unknown', code: 'pending' },
      ...intent,
    };
    if (first === undefined) this.#history.push(call);
    const outcome = outcomeOf(
      intent,
      await this.send(client, this.requestOf(intent), intent.timeoutMs),
    );
    if (call.outcome.kind === 'unknown')
      Object.assign(call, { outcome, endMs: this.scheduler.nowMs() });
    return outcome;
  }

  /** Runs a call to its end, and gives its commits time to arrive. */
  async call(client: string, intent: Intent): Promise<SerialOutcome> {
    const outcome = await this.run(this.begin(client, intent));
    await this.scheduler.advance(50);
    return outcome;
  }

  /** Returns the checker's complaint about the history, if any. */
  verdict(): string | undefined {
    const verdict = checkPartition(this.partition, this.#history);
    return typeof verdict === 'object' ? verdict.message : verdict;
  }

  /** Runs a plan with one change to its end. */
  async plan(change: MetadataChange): Promise<void> {
    for (const entry of [change, { kind: 'begin-plan' } as const])
      await this.run(this.at(D).node.metadata.change(() => entry, 5_000));
    await this.until(() => this.view(D).metadata.plan === undefined);
    await this.scheduler.advance(100);
  }

  async loseDisk(name: string): Promise<void> {
    this.kill(name);
    for (const folder of [SHARD_FOLDER, LOG_FOLDER]) this.machine(name).disk.loseFolder(folder);
    this.startOptions = { ...this.startOptions, acceptLoss: true };
    await this.start(name);
    await this.scheduler.advance(1_500);
  }

  /** Gives a node Paxos state, as a handover does. */
  adopt(name: string, entries: readonly KeyValue[]): Promise<DataReply> {
    const { epoch } = this.view(D).metadata;
    const link = this.#links.get(name);
    assert(link !== undefined, `D has a link to ${name}`);
    const body = { kind: 'adopt', entries } as const;
    const request = { epoch, namespace: this.namespaceId, key: new Uint8Array(0), body };
    return this.run(
      new Promise((done) => {
        link.data({ kind: 'serial', ...request }, 60_000, done);
      }),
    );
  }

  stateKeys(name: string, kind: keyof typeof STATE_KIND): readonly Uint8Array[] {
    return this.machine(name)
      .disk.keys(SHARD_FOLDER, STATE_KEYS)
      .filter((key) => key[1] === STATE_KIND[kind]);
  }

  #steered(from: string, link: PeerLink): PeerLink {
    if (from === D) this.#links.set(link.address.host, link);
    const repair = link.repair.bind(link);
    link.repair = async (request, remainingMs) => {
      if (from === D && link.address.host === this.absent)
        throw new KvError('KV_NOT_READY', 'absent');
      if (this.beforePage && request.body.kind === 'page') await this.beforePage(request.body);
      return await repair(request, remainingMs);
    };
    // A scenario chooses the replicas that each message reaches, so none goes through a forwarder.
    this.#steeredLinks.set(`${from} ${link.address.nodeId}`, link);
    const forward = link.forward.bind(link);
    link.forward = ({ request, remainingMs, targets }, done) => {
      if (targets.length === 0) forward({ request, remainingMs, targets }, done);
      else link.data(request, remainingMs, done);
      for (const target of targets) {
        const direct = this.#steeredLinks.get(`${from} ${target.nodeId}`);
        assert(direct !== undefined, `${from} has a link to each replica`);
        direct.data(request, remainingMs, target.done);
      }
    };
    const route = `${from} ${link.address.host}`;
    this.#senders.set(route, link.data.bind(link));
    link.data = (request, remainingMs, done) => {
      const isClaim = request.kind === 'serial' && this.#claims.has(utf8Decode(request.key));
      const reach = isClaim ? undefined : this.#reach.get(from);
      const kind = STEERED.find((one) => one === kindOf(request));
      const send = (): void => {
        this.#senders.get(route)?.(request, remainingMs, done);
      };
      if (this.stallsMoves && kindOf(request) === 'list-heads') done(CUT_OFF);
      else if (reach === undefined || kind === undefined) send();
      else if (reach[kind]?.includes(link.address.host) !== true) done(CUT_OFF);
      else if (
        reach.holds?.includes(link.address.host) === true &&
        (kind === 'accept' || kind === 'offer')
      )
        this.#held.set(from, [...(this.#held.get(from) ?? []), send]);
      else send();
    };
    return link;
  }
}

function kindOf(request: DataRequest): string {
  if (request.kind !== 'serial') return request.kind;
  return request.body.kind === 'commits' ? 'commit' : request.body.kind;
}
