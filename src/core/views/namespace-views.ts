import type { NamespaceRestore, NamespaceSpec } from '../metadata/cluster-metadata.js';
import type { OptionEdits } from '../metadata/namespace-options.js';

/** A namespace with its actual replica counts. */
export interface NamespaceView extends NamespaceSpec {
  /** The epoch that created the namespace; never reused. */
  readonly id: number;
  /** Replicas per data centre, capped by its node count. */
  readonly copies: Readonly<Record<string, number>>;
  /** The latest restore into it; absent if there was none. */
  readonly restore?: NamespaceRestore | undefined;
}

/** One node's view of all namespaces. */
export interface NamespacesView {
  readonly viewedFrom: string;
  readonly cluster: string;
  readonly epoch: number;
  readonly namespaces: readonly NamespaceView[];
  /** The grace period of a namespace without its own. */
  readonly graceMs?: number | undefined;
}

/** A request to change a namespace. `alter` leaves omitted settings unchanged. */
export type NamespaceChange =
  | { readonly action: 'create'; readonly namespace: NamespaceSpec }
  | ({ readonly action: 'alter'; readonly name: string } & OptionEdits)
  | { readonly action: 'drop'; readonly name: string };

/** The result of a namespace change. */
export interface NamespaceChanged {
  readonly node: string;
  readonly cluster: string;
  /** The epoch in which the change applies. */
  readonly epoch: number;
  /** The namespace after the change, or just before it was dropped. */
  readonly namespace: NamespaceView;
  /** Nodes that did not confirm the change within a few seconds. They catch up later. */
  readonly behind: readonly string[];
}

/** A namespace's mode inside another view. A client may meet modes that it does not know. */
export interface ModeView {
  /** Absent for `lww`. */
  readonly mode?: string | undefined;
  readonly home?: string | undefined;
}

/** Returns the fields that other views show of a namespace's mode. */
export function modeView({ mode, home }: NamespaceSpec): ModeView {
  return mode === 'lww' ? {} : { mode, home };
}
