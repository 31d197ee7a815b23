import type { SnapshotLease } from '../../core/snapshot.js';
import { closeLease, fetchLease, type PageSource } from '../cluster/scan-failover.js';

/** Its reads follow at once. So it holds its place only briefly after its process has died. */
const LEASE_MS = 30_000;

/** A snapshot that ends when its last user closes it. */
export interface SharedSnapshot {
  readonly token: string;
  readonly close: () => Promise<void>;
}

interface Opening {
  readonly lease: Promise<SnapshotLease>;
  isSent: boolean;
  users: number;
}

/** Opens the snapshots that a client's calls need for themselves. Concurrent calls share one. */
export class SharedSnapshots {
  /** The last opening in each namespace, until it has ended. */
  readonly #last = new Map<string, Opening>();

  /** A call joins only an opening that is not sent yet, because an earlier one may lack its writes. @throws KvError */
  async open(source: PageSource, namespace: string, timeoutMs?: number): Promise<SharedSnapshot> {
    const last = this.#last.get(namespace);
    const opening = last?.isSent === false ? last : this.#queue(source, namespace, timeoutMs);
    opening.users += 1;
    const { token } = await opening.lease;
    const close = async (): Promise<void> => {
      if (--opening.users === 0) await closeLease(source, { namespace, token });
    };
    return { token, close };
  }

  #queue(source: PageSource, namespace: string, timeoutMs?: number): Opening {
    const request = { action: 'open', namespace, token: '', leaseMs: LEASE_MS } as const;
    const lease = Promise.allSettled([this.#last.get(namespace)?.lease])
      .then(() => {
        opening.isSent = true;
        return fetchLease(source, request, { timeoutMs });
      })
      .finally(() => {
        if (this.#last.get(namespace) === opening) this.#last.delete(namespace);
      });
    const opening: Opening = { lease, isSent: false, users: 0 };
    this.#last.set(namespace, opening);
    return opening;
  }
}
