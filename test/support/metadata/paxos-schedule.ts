import type {
  MetadataChange,
  MetadataEntry,
  NodeDescriptor,
} from '../../../src/core/metadata/cluster-metadata.js';
import {
  appendEntry,
  EMPTY_LOG,
  epochOf,
  logAfter,
  type MetadataLog,
} from '../../../src/core/metadata/metadata-log.js';
import { learn, vote, type VoterState } from '../../../src/core/metadata/voter.js';
import { FRESH_ACCEPTOR } from '../../../src/core/paxos/acceptor.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import {
  propose,
  requestOf,
  step,
  type Proposal,
  type VoterReply,
} from '../../../src/node/metadata/proposer.js';
import { assert } from '../../../src/stdx/assert.js';
import { Prng } from '../../../src/stdx/prng.js';

/** A node in the model. Only `durable` survives a crash. */
interface ModelNode {
  readonly id: string;
  durable: VoterState;
  proposal: Proposal | undefined;
  /** Rises with the ballots seen. A crash resets it, so ballots get reused. */
  round: number;
}

type Message =
  | {
      readonly kind: 'request';
      readonly from: string;
      readonly to: string;
      readonly about: Proposal;
    }
  | {
      readonly kind: 'reply';
      readonly from: string;
      readonly to: string;
      readonly about: Proposal;
      readonly reply: VoterReply;
    }
  | { readonly kind: 'learn'; readonly to: string; readonly entries: readonly MetadataEntry[] };

/** The probability per step, in percent, of each event other than a delivery. */
export interface NetworkConditions {
  readonly lose: number;
  readonly duplicate: number;
  readonly crash: number;
  /** A node starts a new ballot, even if its previous one is still running. */
  readonly propose: number;
  /** A node fetches missed entries from a peer. */
  readonly pull: number;
}

const idOf = (i: number): string => i.toString(16).padStart(16, '0');

export function descriptorOf(i: number): NodeDescriptor {
  const addresses = {
    host: '127.0.0.1',
    clientPort: 7400 + i,
    peerPort: 8400 + i,
    httpPort: 9400 + i,
  };
  return {
    nodeId: idOf(i),
    name: `n${i}`,
    host: `h${i}`,
    rack: 'r1',
    dc: 'dc1',
    addresses,
    release: '0',
  };
}

/** A log in which n1 to n`count` have joined. */
export function logOfMembers(count: number): MetadataLog {
  let log = EMPTY_LOG;
  for (let i = 1; i <= count; i++) {
    const change: MetadataChange =
      i === 1
        ? {
            kind: 'init',
            clusterId: 'c'.repeat(16),
            clusterName: 'model',
            settings: DEFAULT_SETTINGS,
            member: descriptorOf(i),
            tokens: [i * 4096],
          }
        : { kind: 'join', member: descriptorOf(i), tokens: [i * 4096] };
    log = appendEntry(log, { epoch: i, id: (0xabc000 + i).toString(16).padStart(16, '0'), change });
  }
  return log;
}

function membersOf(log: MetadataLog): readonly NodeDescriptor[] {
  assert(log.state !== undefined, 'a log of members has a state');
  return log.state.members;
}

/** Runs several nodes and their in-flight messages in an order chosen by a seed. */
export class PaxosSchedule {
  readonly nodes: readonly ModelNode[];
  readonly #prng: Prng;
  readonly #bag: Message[] = [];
  readonly #decided = new Map<number, string>();
  #entries = 0;

  constructor(seed: number, count: number) {
    this.#prng = new Prng(seed);
    const log = logOfMembers(count);
    this.nodes = membersOf(log).map(({ nodeId }) => ({
      id: nodeId,
      durable: { log, acceptor: FRESH_ACCEPTOR },
      proposal: undefined,
      round: 0,
    }));
  }

  /** Epochs decided since the start. */
  get decisions(): number {
    return this.#decided.size;
  }

  newestEpoch(): number {
    return Math.max(...this.nodes.map((node) => epochOf(node.durable.log)));
  }

  run(steps: number, conditions: NetworkConditions): void {
    for (let i = 0; i < steps; i++) this.#stepOnce(conditions);
  }

  /**
   * Brings every node up to date, then lets one propose without message loss. Returns whether an
   * epoch was decided.
   */
  settle(): boolean {
    this.#bag.length = 0;
    const before = this.newestEpoch();
    const newest = this.#nodeWith((node) => epochOf(node.durable.log) === before);
    for (const node of this.nodes) {
      this.#learnAll(node, this.#after(newest, node));
      node.proposal = undefined;
    }
    for (let attempt = 0; attempt < 6; attempt++) {
      newest.proposal = this.#begin(newest);
      for (let next = this.#bag.shift(); next !== undefined; next = this.#bag.shift())
        this.#deliver(next, 0);
      if (this.newestEpoch() > before) return true;
    }
    return false;
  }

  #stepOnce(conditions: NetworkConditions): void {
    const dice = this.#prng.int(100);
    if (dice < conditions.propose) {
      const node = this.#anyNode();
      node.proposal = this.#begin(node);
      return;
    }
    if (dice < conditions.propose + conditions.pull) this.#bag.push(this.#pull(this.#anyNode()));
    const message = this.#draw();
    if (message === undefined) return;
    if (this.#prng.int(100) < conditions.lose) return;
    if (this.#prng.int(100) < conditions.duplicate) this.#bag.push(message);
    this.#deliver(message, conditions.crash);
  }

  #nodeWith(property: (node: ModelNode) => boolean): ModelNode {
    const node = this.nodes.find(property);
    assert(node !== undefined, 'a matching node exists');
    return node;
  }

  #anyNode(): ModelNode {
    return this.nodes[this.#prng.int(this.nodes.length)]!;
  }

  #draw(): Message | undefined {
    if (this.#bag.length === 0) return undefined;
    // Usually pick a recent message so that ballots progress, and occasionally a very old one.
    const fresh = this.#prng.int(4) > 0 ? Math.min(4, this.#bag.length) : this.#bag.length;
    return this.#bag.splice(this.#bag.length - 1 - this.#prng.int(fresh), 1)[0];
  }

  #begin(node: ModelNode): Proposal {
    node.round += 1 + this.#prng.int(2);
    const { state } = node.durable.log;
    assert(state !== undefined, 'every node of the model has a log');
    const entry = {
      epoch: epochOf(node.durable.log) + 1,
      id: (++this.#entries).toString(16).padStart(16, '0'),
      change: this.#change(state.voters),
    };
    const proposal = propose(state.voters, { round: node.round, nodeId: node.id }, entry);
    this.#sendToAll(node, proposal);
    return proposal;
  }

  /** Usually adds or removes a voter, so that the quorums keep changing. */
  #change(voters: readonly string[]): MetadataChange {
    const add = this.nodes.map((node) => node.id).filter((id) => !voters.includes(id));
    const kept = voters.filter((_, i) => i !== this.#entries % voters.length);
    const dice = this.#prng.int(4);
    if (dice === 0 && kept.length > 0) return { kind: 'voters', voters: kept };
    const added = add[this.#prng.int(Math.max(1, add.length))];
    if (added !== undefined && dice < 3)
      return { kind: 'voters', voters: [...(dice === 1 ? kept : voters), added] };
    return { kind: 'update', member: { ...descriptorOf(1), release: String(this.#entries) } };
  }

  #sendToAll(node: ModelNode, about: Proposal): void {
    for (const to of about.voters) this.#bag.push({ kind: 'request', from: node.id, to, about });
  }

  #pull(node: ModelNode): Message {
    return { kind: 'learn', to: node.id, entries: this.#after(this.#anyNode(), node) };
  }

  #after(source: ModelNode, node: ModelNode): readonly MetadataEntry[] {
    return logAfter(source.durable.log, epochOf(node.durable.log), 100).entries;
  }

  #deliver(message: Message, crash: number): void {
    const node = this.#nodeWith((candidate) => candidate.id === message.to);
    const before = this.#bag.length;
    this.#receive(node, message);
    if (this.#prng.int(100) >= crash) return;
    // A crash keeps the durable state but loses the replies and everything in memory.
    this.#bag.length = Math.min(this.#bag.length, before);
    node.proposal = undefined;
    node.round = 0;
  }

  #receive(node: ModelNode, message: Message): void {
    if (message.kind === 'learn') this.#learnAll(node, message.entries);
    else if (message.kind === 'request') this.#respond(node, message);
    else this.#onReply(node, message);
  }

  #learnAll(node: ModelNode, entries: readonly MetadataEntry[]): void {
    for (const entry of entries) {
      this.#record(entry);
      if (entry.epoch !== epochOf(node.durable.log) + 1) continue;
      node.durable = learn(node.durable, entry);
      node.proposal = undefined;
    }
  }

  #respond(node: ModelNode, { from, about }: Extract<Message, { kind: 'request' }>): void {
    const request = requestOf(about);
    if (request?.kind !== 'prepare' && request?.kind !== 'accept') return;
    const { state, reply } = vote(node.durable, node.id, request);
    node.durable = state;
    // The reply to a prepare or an accept is always a VoterReply.
    const response = reply as VoterReply;
    this.#bag.push({ kind: 'reply', from: node.id, to: from, about, reply: response });
  }

  #onReply(node: ModelNode, { from, about, reply }: Extract<Message, { kind: 'reply' }>): void {
    const { proposal } = node;
    // Ignore replies to earlier ballots, including those from before a crash.
    if (proposal?.ballot !== about.ballot) return;
    const next = step(proposal, from, reply);
    node.proposal = next;
    if (next.phase === proposal.phase) return;
    if (next.phase.kind === 'accepting') this.#sendToAll(node, next);
    if (next.phase.kind === 'outbid') node.round = Math.max(node.round, next.phase.ballot.round);
    if (next.phase.kind === 'decided') this.#notify(node, next.phase.entry);
    if (next.phase.kind !== 'accepting') node.proposal = undefined;
  }

  #notify(node: ModelNode, entry: MetadataEntry): void {
    this.#learnAll(node, [entry]);
    for (const other of this.nodes)
      // Deliver late, so that other nodes keep proposing for a decided epoch.
      if (other !== node) this.#bag.unshift({ kind: 'learn', to: other.id, entries: [entry] });
  }

  /** Checks the safety property: all nodes learn the same entry for an epoch. */
  #record(entry: MetadataEntry): void {
    const before = this.#decided.get(entry.epoch);
    if (before !== undefined && before !== entry.id)
      throw new Error(`epoch ${entry.epoch} has two values: ${before} and ${entry.id}`);
    this.#decided.set(entry.epoch, entry.id);
  }
}
