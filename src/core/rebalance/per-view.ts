import { perPair } from '../../stdx/per-pair.js';
import type { Namespace } from '../metadata/cluster-metadata.js';

/**
 * Memoises a function of an epoch's view and a namespace, both immutable. The result lives as long
 * as they do.
 */
export function perView<View extends object, T extends object>(
  make: (view: View, namespace: Namespace) => T,
): (view: View, namespace: Namespace) => T {
  return perPair(make);
}
