import type { MetadataEntry } from '../core/metadata/cluster-metadata.js';

/** The audit log, as the deterministic part of a node sees it. */
export interface AuditSink {
  /** Records a metadata entry that this node has applied. */
  applied(entry: MetadataEntry, description: string): void;
  /** Says why records are late or lost, worded to follow the node's name. */
  problem(): string | undefined;
}
