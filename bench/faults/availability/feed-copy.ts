import type { KvClient } from '../../../src/client/client.js';
import type { Change } from '../../../src/client/feed.js';
import type { ScanEntry } from '../../../src/client/scan-entry.js';

/** Follows the change feed of a namespace through all events. An error, such as a gap, ends the run. */
export class FeedCopy {
  changes = 0;
  readonly #client: KvClient;
  readonly #namespace: string;
  readonly #copy = new Map<string, string>();
  readonly #stop = new AbortController();
  readonly #following: Promise<void>;
  #cursor: string | undefined;

  constructor(client: KvClient, namespace: string, run: AbortController) {
    this.#client = client;
    this.#namespace = namespace;
    this.#following = this.#read(this.#stop.signal).catch((error: unknown) => {
      if (!this.#stop.signal.aborted) run.abort(error);
    });
  }

  /** Returns the keys in which the copy differs from a scan. Call it when the load has ended. */
  async differences(): Promise<readonly string[]> {
    this.#stop.abort();
    await this.#following;
    const stored = new Map<string, string>();
    await this.#read(undefined);
    for await (const entry of this.#client.scan({ namespace: this.#namespace }))
      stored.set(entry.keyText(), stateOf(entry));
    const keys = new Set([...stored.keys(), ...this.#copy.keys()]);
    return [...keys].filter((key) => stored.get(key) !== this.#copy.get(key));
  }

  /** Without a signal, it ends once it has caught up. */
  async #read(signal: AbortSignal | undefined): Promise<void> {
    const from = { namespace: this.#namespace, cursor: this.#cursor, snapshot: true };
    const feed = this.#client.changes({ follow: signal !== undefined, signal, ...from });
    for await (const { changes, cursor } of feed.pages()) {
      for (const change of changes)
        if (change.deleted) this.#copy.delete(change.keyText());
        else this.#copy.set(change.keyText(), stateOf(change));
      this.changes += changes.length;
      this.#cursor = cursor;
    }
  }
}

function stateOf(one: Change | ScanEntry): string {
  return (one.siblings ?? [one]).map(({ value = [] }) => Buffer.from(value).toString()).join();
}
