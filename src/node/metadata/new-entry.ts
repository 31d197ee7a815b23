import type {
  ClusterMetadata,
  MetadataChange,
  MetadataEntry,
} from '../../core/metadata/cluster-metadata.js';
import { applyEntry } from '../../core/metadata/transformations.js';
import type { Requester } from '../../core/security/requester.js';
import type { Random } from '../../env/random.js';
import { clusterWallMs, type ClusterClocks } from './cluster-time.js';

/** A change that is yet to be computed, and who asked for it. */
interface EntryRequest {
  readonly by: Requester | undefined;
  readonly decide: () => MetadataChange | undefined;
}

/**
 * Builds the entry that follows a state, or returns undefined if no change is needed. An entry
 * applies only to that state, so the requester's rights there are the ones that count.
 * @throws KvError KV_FORBIDDEN, any error from `decide`, or the reason that the entry is invalid
 */
export function newEntry(
  parts: ClusterClocks & { readonly random: Random },
  state: ClusterMetadata,
  { by, decide }: EntryRequest,
): MetadataEntry | undefined {
  const refusal = by?.refusalAt(state);
  if (refusal !== undefined) throw refusal;
  const change = decide();
  if (change === undefined) return undefined;
  const id = parts.random.bytes(8).toHex();
  const atMs = Math.max(0, Math.floor(clusterWallMs(parts, state)));
  const entry = { epoch: state.epoch + 1, id, change, by: by?.author, atMs };
  applyEntry(state, entry);
  return entry;
}
