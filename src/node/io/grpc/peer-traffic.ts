import type { Socket } from 'node:net';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import type { Metrics, Series } from '../../../env/metrics.js';

type Direction = 'bytesWritten' | 'bytesRead';

/**
 * Counts the bytes on the connections that this node opens, by the peer's data centre. It reads the
 * sockets' own counters at each scrape, so a request costs nothing.
 */
export class PeerTraffic {
  readonly #dcOf: (nodeId: NodeId) => string | undefined;
  readonly #open = new Map<Socket, NodeId>();
  /** The bytes of closed connections, by data centre. */
  readonly #closed = {
    bytesWritten: new Map<string, number>(),
    bytesRead: new Map<string, number>(),
  };

  constructor(metrics: Metrics, dcOf: (nodeId: NodeId) => string | undefined) {
    this.#dcOf = dcOf;
    metrics.seriesFrom(
      {
        name: 'kv_peer_sent_bytes_total',
        help: 'Bytes sent to the nodes of each data centre, on the connections that this node opened.',
        labelNames: ['dc'],
      },
      () => this.#series('bytesWritten'),
    );
    metrics.seriesFrom(
      {
        name: 'kv_peer_received_bytes_total',
        help: 'Bytes received from the nodes of each data centre, on the connections that this node opened.',
        labelNames: ['dc'],
      },
      () => this.#series('bytesRead'),
    );
  }

  watch(socket: Socket, nodeId: NodeId): void {
    this.#open.set(socket, nodeId);
    socket.once('close', () => {
      this.#open.delete(socket);
      this.#add(this.#closed.bytesWritten, nodeId, socket.bytesWritten);
      this.#add(this.#closed.bytesRead, nodeId, socket.bytesRead);
    });
  }

  #series(direction: Direction): readonly Series[] {
    const totals = new Map(this.#closed[direction]);
    for (const [socket, nodeId] of this.#open) this.#add(totals, nodeId, socket[direction]);
    return [...totals].map(([dc, value]) => ({ labels: [dc], value }));
  }

  #add(totals: Map<string, number>, nodeId: NodeId, bytes: number): void {
    const dc = this.#dcOf(nodeId);
    if (dc !== undefined) totals.set(dc, (totals.get(dc) ?? 0) + bytes);
  }
}
