import { expected, KvError } from '../../core/errors.js';
import type { Namespace, NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import { defaultLevelOf } from '../../core/mode-rules.js';
import type { Requester } from '../../core/security/requester.js';
import type { Clock } from '../../env/clock.js';
import { within } from '../../env/within.js';
import type { NamespaceAdmin } from '../changes/namespace-admin.js';
import type { MetadataService } from '../services.js';

export interface FirstNamespacesParts {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly node: {
    readonly metadata: Pick<MetadataService, 'current' | 'subscribe'>;
    readonly admin: { readonly namespaces: Pick<NamespaceAdmin, 'change'> };
    /** Learns what a majority of the voters has applied. @throws KvError */
    syncWithVoters(remainingMs: number): Promise<void>;
  };
}

/** Handles namespaces that may not exist yet: confirms that one is missing, or creates it. */
export class FirstNamespaces {
  readonly #parts: FirstNamespacesParts;
  readonly #creating = new Map<string, Promise<void>>();
  #syncing: Promise<void> | undefined;
  #nextSync: Promise<void> | undefined;
  #indexed: readonly Namespace[] | undefined;
  #modes = new Map<string, NamespaceMode>();

  constructor(parts: FirstNamespacesParts) {
    this.#parts = parts;
  }

  modeOf(name: string): NamespaceMode | undefined {
    const namespaces = this.#parts.node.metadata.current()?.metadata.namespaces;
    if (namespaces !== this.#indexed) {
      this.#indexed = namespaces;
      this.#modes = new Map(namespaces?.map((one) => [one.name, one.mode]));
    }
    return this.#modes.get(name);
  }

  /**
   * Brings the metadata up to date. Otherwise this node could read a namespace as empty that
   * another has just created and written to. Callers share a round that starts after their call.
   * @throws KvError KV_NO_VOTER_MAJORITY
   */
  sync(): Promise<void> {
    const { node, timeoutMs } = this.#parts;
    if (this.#syncing === undefined) {
      this.#syncing = node.syncWithVoters(timeoutMs / 2).finally(() => {
        this.#syncing = undefined;
      });
      return this.#syncing;
    }
    const again = (): Promise<void> => {
      this.#nextSync = undefined;
      return this.sync();
    };
    return (this.#nextSync ??= this.#syncing.then(again, again));
  }

  /**
   * Creates a namespace in serial mode, unless another caller or node does so first. `started` is
   * told of a change that this call proposes.
   * @throws KvError whose outcome is that of the write which needed the namespace: not applied
   */
  async create(
    name: string,
    by: Requester,
    started: (end: Promise<unknown>) => void,
  ): Promise<void> {
    let creating = this.#creating.get(name);
    if (creating === undefined) {
      const end = this.#propose(name, by);
      started(end);
      creating = this.#untilCreated(name, end).finally(() => this.#creating.delete(name));
      this.#creating.set(name, creating);
    }
    await creating;
  }

  #propose(name: string, by: Requester): Promise<unknown> {
    const { node, timeoutMs } = this.#parts;
    const defaults = { defaultTtlMs: undefined, defaultLevel: defaultLevelOf('serial') };
    const namespace = { name, mode: 'serial', replication: undefined, ...defaults } as const;
    return node.admin.namespaces.change({ action: 'create', namespace }, timeoutMs, by);
  }

  /**
   * Waits until this node knows the namespace, or the change has ended. The change also waits for
   * all other nodes, which could take a write's whole timeout.
   */
  async #untilCreated(name: string, end: Promise<unknown>): Promise<void> {
    const { clock, node, timeoutMs } = this.#parts;
    const created = Promise.withResolvers<void>();
    const unsubscribe = node.metadata.subscribe(() => {
      if (this.modeOf(name) !== undefined) created.resolve();
    });
    try {
      await within(clock, 2 * timeoutMs, Promise.race([end, created.promise]));
    } catch (thrown) {
      const { code, message, hints } = expected(thrown);
      if (code === 'KV_NAMESPACE_EXISTS') return;
      throw new KvError(code, `cannot create namespace ${name}: ${message}`, {
        hints,
        cause: thrown,
      });
    } finally {
      unsubscribe();
    }
  }
}
