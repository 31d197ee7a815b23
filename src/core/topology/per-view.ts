import type { Namespace } from '../metadata/cluster-metadata.js';

/** What follows from the view of an epoch and a namespace, neither of which ever changes: made when it is first asked for, and kept with them. */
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
