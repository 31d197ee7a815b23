import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { tokenOf } from '../../core/ring/token.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { EndedOperation } from './ended-operation.js';

/** A replica of a key. */
export interface Owner {
  readonly name: string;
  readonly dc: string;
}

/** Some replicas of a key, and how many of them a level needs. */
export interface LevelGroup {
  readonly names: readonly string[];
  readonly needed: number;
}

/**
 * What a level requires of a key's owners for a client in `dc`, written independently of the
 * coordinator's rules. For `serial`, `dc` is the home. `any`, `two` and `three` have no groups.
 */
export function groupsOf(
  level: string,
  owners: readonly Owner[],
  dc: string | undefined,
): readonly LevelGroup[] {
  const namesIn = (wanted?: string): readonly string[] =>
    owners.filter((owner) => owner.dc === (wanted ?? owner.dc)).map(({ name }) => name);
  switch (level) {
    case 'local-one':
      return [{ names: namesIn(dc), needed: 1 }];
    case 'one':
      return [{ names: namesIn(), needed: 1 }];
    case 'serial':
    case 'local-quorum':
      return [majorityOf(namesIn(dc))];
    case 'each-quorum':
      return [...new Set(owners.map((owner) => owner.dc))].map((one) => majorityOf(namesIn(one)));
    case 'quorum':
      return [majorityOf(namesIn())];
    case 'all':
      return [{ names: namesIn(), needed: owners.length }];
    default:
      return [];
  }
}

function majorityOf(names: readonly string[]): LevelGroup {
  return { names, needed: Math.floor(names.length / 2) + 1 };
}

/** A key's stored form, and its owners: one set, or two while it moves. */
export interface Placed {
  readonly dataKey: Uint8Array;
  readonly home: string | undefined;
  readonly sets: readonly (readonly Owner[])[];
}

export function place(
  view: ClusterView,
  operation: Pick<EndedOperation, 'namespace' | 'key'>,
): Placed | undefined {
  const namespace = view.metadata.namespaces.find(({ name }) => name === operation.namespace);
  if (namespace === undefined) return undefined;
  const key = utf8Encode(operation.key);
  const token = tokenOf(key);
  const { old, next } = view.ownersOf(namespace, token);
  return {
    dataKey: encodeDataKey({ namespace: namespace.id, token, key }),
    home: namespace.home,
    sets: (old === next ? [old] : [old, next]).map((set) =>
      set.flatMap((nodeId) => memberOf(view.metadata, nodeId) ?? []),
    ),
  };
}
