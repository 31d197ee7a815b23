import type { SourceNode } from '../source.js';
import { subjectOf } from '../views/node/Node.js';
import { messageOf, withDeadline } from './deadline.js';
import type { WatchParts } from './watch-parts.js';

const EVERY_MS = 2900;
const RESPONSE_MS = 4000;

/** Polls the node that the Node view shows for its store. Ticks and keystrokes trigger it. */
export class StorageWatch {
  readonly #parts: WatchParts<'storage'>;
  #last: { readonly atMs: number; readonly node: string } | undefined;
  #isFetching = false;

  constructor(parts: WatchParts<'storage'>) {
    this.#parts = parts;
  }

  refresh(): void {
    const state = this.#parts.state();
    const { view, frozen, now } = state;
    const node = view === 'node' && frozen === undefined ? subjectOf(state) : undefined;
    if (node?.report === undefined || this.#isFetching) return;
    if (this.#last?.node === node.name && now.monoMs - this.#last.atMs < EVERY_MS) return;
    this.#last = { atMs: now.monoMs, node: node.name };
    void this.#fetch(node);
  }

  async #fetch(node: SourceNode): Promise<void> {
    this.#isFetching = true;
    const pending = this.#parts.source.storage(node);
    const view = await withDeadline(pending, RESPONSE_MS, 'no reply').catch(messageOf);
    this.#isFetching = false;
    this.#parts.dispatch({ type: 'storage', storage: { node: node.name, view } });
  }
}
