import { isUnstarted } from '../../core/backup/restore-state.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PeerAddress, PeerLink, Transport } from '../../env/transport.js';

interface Entry {
  readonly address: PeerAddress;
  link: PeerLink | undefined;
  /** Whether the link was asked for since the last `closeUnused`. */
  isUsed: boolean;
}

/** Holds at most one link per node, always to its latest address. */
export class PeerLinks {
  readonly #transport: Pick<Transport, 'link'>;
  readonly #entries = new Map<NodeId, Entry>();

  constructor(transport: Pick<Transport, 'link'>) {
    this.#transport = transport;
  }

  /** Returns the link to a node, creating it on first use. */
  linkTo(nodeId: NodeId): PeerLink | undefined {
    const entry = this.#entries.get(nodeId);
    if (entry === undefined) return undefined;
    entry.isUsed = true;
    entry.link ??= this.#transport.link(entry.address);
    return entry.link;
  }

  /** Returns the link to a node without creating it. */
  existing(nodeId: NodeId): PeerLink | undefined {
    return this.#entries.get(nodeId)?.link;
  }

  hasAddress(nodeId: NodeId): boolean {
    return this.#entries.has(nodeId);
  }

  /**
   * Sets a node's address and closes any link to its previous address. A member of a restored cluster
   * gets no link until it starts.
   */
  setAddress(nodeId: NodeId, { host, port }: PeerAddress): void {
    if (isUnstarted(port)) return;
    const known = this.#entries.get(nodeId)?.address;
    if (known?.host === host && known.port === port) return;
    this.drop(nodeId);
    this.#entries.set(nodeId, { address: { host, port, nodeId }, link: undefined, isUsed: false });
  }

  /** Replaces a link that waits in a backoff, or that still leads to a process before `boot`. */
  renew(nodeId: NodeId, boot: number): void {
    const entry = this.#entries.get(nodeId);
    const old = entry?.link;
    if (entry === undefined || old === undefined) return;
    if (old.failure() === undefined && (old.remote()?.boot ?? boot) >= boot) return;
    entry.link = this.#transport.link(entry.address);
    // Reads avoid a link that is not connected, so they would never dial it.
    if (old.state() !== 'idle') entry.link.connect?.();
    old.close();
  }

  /** Closes the link to each of these nodes, unless it was used since the last call. */
  closeUnused(nodeIds: readonly NodeId[]): void {
    for (const nodeId of nodeIds) {
      const entry = this.#entries.get(nodeId);
      if (entry === undefined || entry.isUsed) continue;
      entry.link?.close();
      entry.link = undefined;
    }
    for (const entry of this.#entries.values()) entry.isUsed = false;
  }

  drop(nodeId: NodeId): void {
    this.#entries.get(nodeId)?.link?.close();
    this.#entries.delete(nodeId);
  }

  keepOnly(nodeIds: ReadonlySet<NodeId>): void {
    for (const id of [...this.#entries.keys()]) if (!nodeIds.has(id)) this.drop(id);
  }

  close(): void {
    this.keepOnly(new Set());
  }
}
