import type { ClusterMetadata, Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { acrossHosts, machineOf } from '../../core/views/locations.js';
import type { Clock } from '../../env/clock.js';
import type { PeerAddress } from '../../env/transport.js';
import type { AddressBook } from './address-book.js';
import { statedAddresses } from './address-fact.js';
import { isTombstone, isTombstoneSpent, tombstoneOf } from './departed.js';
import type { EndpointTable } from './endpoint-table.js';
import type { PeerLinks } from './peer-links.js';

export interface MemberListOptions {
  readonly table: EndpointTable;
  readonly links: PeerLinks;
  readonly addressBook: AddressBook;
  readonly clock: Clock;
}

/**
 * Tracks the members listed in the metadata and their latest gossiped addresses. Only members are
 * admitted to the gossip table. Removed members keep a tombstone there for a while.
 */
export class MemberList {
  readonly #options: MemberListOptions;
  readonly #spent = new Set<NodeId>();
  #metadata: ClusterMetadata | undefined;
  #members: ReadonlyMap<NodeId, Member> = new Map();
  #witnesses: ReadonlyMap<NodeId, string> = new Map();

  constructor(options: MemberListOptions) {
    this.#options = options;
  }

  /** Returns the latest adopted epoch, or zero. */
  epoch(): number {
    return this.#metadata?.epoch ?? 0;
  }

  member(nodeId: NodeId): Member | undefined {
    return this.#members.get(nodeId);
  }

  nameOf(nodeId: NodeId): string {
    return this.#members.get(nodeId)?.name ?? nodeId;
  }

  /** Returns all current members except this node. */
  others(): ReadonlySet<NodeId> {
    return new Set([...this.#members.keys()].filter((id) => this.isOther(id)));
  }

  /** Whether a node is a current member other than this node. */
  isOther(nodeId: NodeId): boolean {
    const state = this.#members.get(nodeId)?.state ?? 'removed';
    return nodeId !== this.#options.table.selfId && state !== 'removed' && !this.isDeparted(nodeId);
  }

  /** Returns the witness that a peer counts as, or undefined if it is none. See `witnessesOf`. */
  witnessOf(nodeId: NodeId): string | undefined {
    return this.#witnesses.get(nodeId);
  }

  hasWitnesses(): boolean {
    for (const id of this.#witnesses.keys()) if (this.isOther(id)) return true;
    return false;
  }

  /** Keeps one of these peers for each other machine, and then more until there are `min`. */
  pickIndependent(nodeIds: readonly NodeId[], min: number): readonly NodeId[] {
    const members = nodeIds.flatMap((id) => this.#members.get(id) ?? []);
    const witnesses = new Set(nodeIds.flatMap((id) => this.witnessOf(id) ?? []));
    return acrossHosts(members, this.#members.get(this.#options.table.selfId))
      .slice(0, Math.max(min, witnesses.size))
      .map(({ nodeId }) => nodeId);
  }

  /**
   * Returns the other voters, which act as gossip seeds, in particular when no peer is known to be
   * alive.
   */
  seeds(): readonly NodeId[] {
    return (this.#metadata?.voters ?? []).filter((id) => this.isOther(id));
  }

  /** Whether gossip reports the node as removed. The local metadata may not show this yet. */
  isDeparted(nodeId: NodeId): boolean {
    const state = this.#options.table.get(nodeId);
    return state !== undefined && isTombstone(state);
  }

  /** Adopts the metadata, or returns false if its epoch is not newer. */
  update(metadata: ClusterMetadata, round: number): boolean {
    if (metadata.epoch <= this.epoch()) return false;
    const before = this.#members;
    this.#metadata = metadata;
    this.#members = new Map(metadata.members.map((member) => [member.nodeId, member]));
    this.#witnesses = witnessesOf(metadata, this.#options.table.selfId);
    this.#admit();
    this.#addTombstones(round);
    const others = this.others();
    this.#options.links.keepOnly(others);
    const { addressBook, table } = this.#options;
    addressBook.keepOnly((id) => id === table.selfId || others.has(id));
    for (const id of [table.selfId, ...others])
      if (before.get(id) !== this.#members.get(id)) this.refreshAddress(id);
    return true;
  }

  /** Whether this node has peers but no gossip state for any of them. */
  isAlone(): boolean {
    const others = [...this.others()];
    return others.length > 0 && others.every((id) => this.#options.table.get(id) === undefined);
  }

  /** Whether this node lacks the gossip state of any member. */
  missesMembers(): boolean {
    return [...this.others()].some((id) => this.#options.table.get(id) === undefined);
  }

  /** Sets the address to use for a node until the node gossips one. */
  setAddress(nodeId: NodeId, address: PeerAddress): void {
    if (!this.isOther(nodeId)) return;
    this.#options.addressBook.learn(nodeId, address);
    this.refreshAddress(nodeId);
  }

  /**
   * Updates a node's address from gossip, or else to the latest one that is known. Drops the link
   * to a removed node.
   */
  refreshAddress(nodeId: NodeId): void {
    const { table, links, addressBook } = this.#options;
    const member = this.#members.get(nodeId);
    if (member === undefined || member.state === 'removed' || this.isDeparted(nodeId)) {
      links.drop(nodeId);
      return;
    }
    const isSelf = nodeId === table.selfId;
    const state = isSelf ? table.self() : table.get(nodeId);
    const stated = state && statedAddresses(state);
    addressBook.include(nodeId, { host: member.addresses.host, port: member.addresses.peerPort });
    if (stated !== undefined)
      addressBook.learn(nodeId, { host: stated.host, port: stated.peerPort });
    if (!isSelf) links.setAddress(nodeId, addressBook.of(nodeId)[0]!);
  }

  /** Drops tombstones that have been gossiped for long enough. */
  dropSpentTombstones(): void {
    const { table, clock } = this.#options;
    const wallMs = clock.wallMs();
    const spent = table
      .states()
      .filter((state) => isTombstone(state) && isTombstoneSpent(state, wallMs));
    if (spent.length === 0) return;
    for (const { nodeId } of spent) this.#spent.add(nodeId);
    this.#admit();
  }

  #admit(): void {
    const ids = [...this.#members.keys()].filter((id) => !this.#spent.has(id));
    this.#options.table.admitOnly(new Set(ids));
  }

  #addTombstones(round: number): void {
    const { table, clock } = this.#options;
    for (const { nodeId, state } of this.#members.values()) {
      if (state !== 'removed' || !table.admits(nodeId) || nodeId === table.selfId) continue;
      if (this.isDeparted(nodeId)) continue;
      table.merge(tombstoneOf(nodeId, { epoch: this.epoch(), wallMs: clock.wallMs() }), round);
    }
  }
}

/**
 * Maps each peer to its witness: the independent source that it counts as when clocks are compared
 * or nodes are probed. The nodes of a machine share its clock, so each other machine is one
 * witness, and peers on this node's machine are none.
 *
 * If the whole cluster is on one machine, each peer is a witness of its own. A joining node on
 * another machine does not end that exception, because it may never return.
 */
function witnessesOf({ members }: ClusterMetadata, selfId: NodeId): ReadonlyMap<NodeId, string> {
  const self = members.find(({ nodeId }) => nodeId === selfId);
  const own = self && machineOf(self);
  const others = members.filter((one) => one !== self && one.state !== 'removed');
  const isOneMachine = others.every((one) => one.state === 'joining' || machineOf(one) === own);
  const witnesses = new Map<NodeId, string>();
  for (const one of others)
    if (machineOf(one) !== own) witnesses.set(one.nodeId, machineOf(one));
    else if (isOneMachine) witnesses.set(one.nodeId, one.nodeId);
  return witnesses;
}
