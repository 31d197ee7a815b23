import type { MetadataEntry } from '../core/metadata/cluster-metadata.js';
import type { AuditFact } from '../core/security/audit-views.js';

/** The audit log, as the deterministic part of a node sees it. */
export interface AuditSink {
  /** Records a metadata entry that this node has applied. */
  applied(entry: MetadataEntry, description: string): void;
  /** Records something that is not a client's call. Repeated failures are merged. */
  record(fact: AuditFact): void;
  /** Says why records are late or lost, worded to follow the node's name. */
  problem(): string | undefined;
}
