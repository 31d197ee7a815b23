import type { AuditSetting } from './security-state.js';

export const AUDIT_OUTCOMES = ['ok', 'refused', 'failed', 'unknown'] as const;
export const AUDITED_DATA = ['off', 'writes', 'all'] as const;
export const AUDITED_KEYS = ['hashed', 'plain'] as const;

/** The actions of metadata entries start with this. Every node records the same entries. */
export const ENTRY_ACTION = 'metadata.';

/** One line of a node's audit log. */
export interface AuditRecord {
  /** RFC 3339, in UTC. */
  readonly time: string;
  readonly node: string;
  /** Absent for an anonymous client, and for what the cluster does by itself. */
  readonly user?: string | undefined;
  readonly address?: string | undefined;
  /** The name in the certificate of the router that the client used, if it used one. */
  readonly router?: string | undefined;
  /** Such as `namespace.create`, `login` or `data.put`. */
  readonly action: string;
  readonly target?: string | undefined;
  /** `hmac:`, `text:` or `hex:`, followed by the key in that form. */
  readonly key?: string | undefined;
  /** One of `AUDIT_OUTCOMES`. */
  readonly outcome: string;
  readonly code?: string | undefined;
  /** How many occurrences this record stands for, if it merges any. */
  readonly count?: number | undefined;
  readonly epoch: number;
}

/** What happened, before the log adds when and where. */
export type AuditFact = Omit<AuditRecord, 'time' | 'node' | 'epoch'>;

/** Selects audit records. All given fields must match. */
export interface AuditFilter {
  /** Reads the log of data operations instead of the log of changes and refusals. */
  readonly data: boolean;
  readonly sinceMs: number;
  readonly user?: string | undefined;
  /** A whole action, or its part before the dot. */
  readonly action?: string | undefined;
  readonly outcome?: string | undefined;
  readonly key?: Uint8Array | undefined;
}

/** Requests one page of a node's audit log. */
export interface AuditQuery extends AuditFilter {
  /** Absent for the end of the log. */
  readonly position?: number | undefined;
  /** Reads the records after the position instead of those before it. */
  readonly forwards: boolean;
}

/** The matching records of a bounded part of the log, oldest first. It may have none. */
export interface AuditPage {
  readonly records: readonly AuditRecord[];
  /** The position at which reading began. */
  readonly position: number;
  /** The position to continue from, in the same direction. */
  readonly next: number;
  readonly more: boolean;
  /** Lines that are not records, such as one cut short by a crash. */
  readonly damagedLines: number;
  /** Rotation deleted the requested position. */
  readonly overtaken: boolean;
}

/** A change of data auditing. Absent fields stay as they are. */
export interface AuditChange {
  readonly data?: string | undefined;
  readonly keys?: string | undefined;
}

/** What the cluster records of data operations. */
export type AuditSettingView = Readonly<Record<Exclude<keyof AuditSetting, 'secret'>, string>>;
