import type { KvClient } from '../../client/client.js';
import type { NamespacesView, NamespaceView } from '../../core/views/namespace-views.js';
import type { NamespaceUsage } from '../../core/views/usage-views.js';

/** A namespace with its approximate size, unless no node has counted it. */
export type SizedNamespace = NamespaceView & Partial<NamespaceUsage>;

export interface SizedNamespaces extends NamespacesView {
  readonly namespaces: readonly SizedNamespace[];
}

/** Fetches the namespaces, and their sizes from the cluster's status. @throws KvError */
export async function sizedNamespaces(client: KvClient): Promise<SizedNamespaces> {
  const view = await client.namespaces();
  const { usage } = await client.status();
  const sizes = new Map(usage?.namespaces.map((one) => [one.name, one]));
  return {
    ...view,
    namespaces: view.namespaces.map((one) => ({ ...one, ...sizes.get(one.name) })),
  };
}
