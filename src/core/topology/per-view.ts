import type { Namespace } from '../metadata/cluster-metadata.js';

/**
 * Memoises a function of an epoch's view and a namespace, both immutable. The result lives as long
 * as they do.
 */
export function perView<View extends object, T extends object>(
  make: (view: View, namespace: Namespace) => T,
): (view: View, namespace: Namespace) => T {
  const known = new WeakMap<View, WeakMap<Namespace, T>>();
  return (view, namespace) => {
    const ofView = known.get(view) ?? new WeakMap<Namespace, T>();
    const made = ofView.get(namespace) ?? make(view, namespace);
    known.set(view, ofView.set(namespace, made));
    return made;
  };
}
