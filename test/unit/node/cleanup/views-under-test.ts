import type {
  ClusterMetadata,
  MetadataChange,
  Namespace,
} from '../../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../../../src/core/metadata/cluster-view.js';
import { RING_SIZE } from '../../../../src/core/ring/token.js';
import { assert } from '../../../../src/stdx/assert.js';
import { after, initOf, nodeOf } from '../../../support/metadata/states.js';

/**
 * Returns the tokens of node `n` of four, interleaved so that three consecutive nodes own each
 * range.
 */
function tokensOf(n: number, vnodes: number): readonly number[] {
  return Array.from({ length: vnodes }, (_, i) => ((4 * i + n - 1) * RING_SIZE) / (4 * vnodes));
}

/** An open cluster of four nodes, each of which replicates three quarters of the ring. */
export function fourNodes(vnodes = 4): ClusterMetadata {
  let state = after(undefined, initOf(nodeOf(1), tokensOf(1, vnodes)));
  for (const n of [2, 3, 4])
    state = after(state, { kind: 'join', member: nodeOf(n), tokens: tokensOf(n, vnodes) });
  return after(state, { kind: 'open' });
}

/** A node's cluster view, controlled by a test. */
export class ViewsUnderTest {
  #view: ClusterView | undefined;
  readonly #listeners = new Set<(view: ClusterView) => void>();

  constructor(metadata: ClusterMetadata | undefined) {
    this.#view = metadata && clusterViewOf(metadata);
  }

  current(): ClusterView | undefined {
    return this.#view;
  }

  subscribe(listener: (view: ClusterView) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  get now(): ClusterView {
    assert(this.#view !== undefined, 'the node is in a cluster');
    return this.#view;
  }

  /** The default namespace. */
  get namespace(): Namespace {
    const [namespace] = this.now.metadata.namespaces;
    assert(namespace !== undefined, 'the default namespace exists');
    return namespace;
  }

  /** Applies the changes in order. */
  change(...changes: readonly MetadataChange[]): void {
    for (const change of changes) {
      this.#view = clusterViewOf(after(this.#view?.metadata, change));
      for (const listener of this.#listeners) listener(this.#view);
    }
  }

  /** Advances the running plan through the given steps. */
  step(...steps: readonly Extract<MetadataChange, { kind: 'step-plan' }>['to'][]): void {
    for (const to of steps)
      this.change({ kind: 'step-plan', plan: this.now.metadata.plan?.id ?? 0, to });
  }
}
