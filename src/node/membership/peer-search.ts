import { isUnstarted } from '../../core/backup/restore-state.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PeerAddress, PeerLink, Transport } from '../../env/transport.js';
import type { AddressBook } from './address-book.js';
import type { EndpointTable } from './endpoint-table.js';
import type { Gossiper } from './gossiper.js';
import type { LivenessWatch } from './liveness-watch.js';
import { sample, type Draw } from './peer-selection.js';

export interface PeerSearchOptions {
  readonly transport: Pick<Transport, 'link'>;
  readonly draw: Draw;
  readonly addressBook: AddressBook;
  readonly table: EndpointTable;
  readonly watch: LivenessWatch;
  readonly gossiper: Gossiper;
}

/** Maximum number of addresses that are tried at a time. */
const AT_ONCE = 3;
/** Rounds between searches of a node that is in contact with a peer. */
const IN_CONTACT_ROUNDS = 10;

/**
 * Looks for missing members at the addresses that any member has had before, because nodes may swap
 * or reuse addresses. Gossip itself dials only each member's latest address. One exchange with
 * any member gives both sides the address of the other.
 */
export class PeerSearch {
  readonly #options: PeerSearchOptions;
  readonly #links = new Map<string, PeerLink>();
  /** Addresses that lead to another cluster, which would raise an alert at every attempt. */
  readonly #foreign = new Set<string>();

  constructor(options: PeerSearchOptions) {
    this.#options = options;
  }

  runRound(): void {
    const { addressBook, table, watch, gossiper, draw } = this.#options;
    const peers = watch.liveness();
    const missing = peers.flatMap(([id, state]) => (state !== 'up' || !table.get(id) ? id : []));
    if (missing.length === 0) return;
    if (missing.length < peers.length && gossiper.round() % IN_CONTACT_ROUNDS !== 0) return;
    const all = [table.selfId, ...peers.map(([id]) => id)];
    const dialled = new Set(all.flatMap((id) => addressBook.of(id).slice(0, 1)).map(keyOf));
    const earlier = (ids: readonly NodeId[]): readonly PeerAddress[] =>
      ids
        .flatMap((id) => addressBook.of(id).filter(({ port }) => !isUnstarted(port)))
        .filter((address) => !dialled.has(keyOf(address)) && !this.#foreign.has(keyOf(address)));
    // After a swap, a member is at an address of this node or of another missing member.
    const likely = sample(earlier([table.selfId, ...missing]), AT_ONCE - 1, draw);
    for (const address of [...likely, ...sample(earlier(all), 1, draw)]) void this.#try(address);
  }

  stop(): void {
    for (const link of this.#links.values()) link.close();
  }

  async #try(address: PeerAddress): Promise<void> {
    const key = keyOf(address);
    if (this.#links.size >= AT_ONCE || this.#links.has(key)) return;
    const link = this.#options.transport.link(address);
    this.#links.set(key, link);
    try {
      const failure = await this.#options.gossiper.exchangeOver(link, key);
      if (failure?.code === 'KV_CLUSTER_MISMATCH') this.#foreign.add(key);
    } finally {
      this.#links.delete(key);
      link.close();
    }
  }
}

function keyOf({ host, port }: PeerAddress): string {
  return `${host}:${port}`;
}
