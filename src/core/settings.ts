import { FINISHED_FORMAT } from './features.js';

/**
 * Settings that all nodes must agree on. They are stored in the metadata log, so a change takes a
 * new epoch.
 */
export interface ClusterSettings {
  readonly valueBytesMax: number;
  /** Replicas per data centre for a namespace that specifies none. */
  readonly defaultReplicationFactor: number;
  /** How far a new timestamp may be ahead of the coordinator's clock. */
  readonly clockSkewMaxMs: number;
  readonly clockSkewWarnMs: number;
  /** How long a hint is stored for a replica that is down. */
  readonly hintWindowMs: number;
  /**
   * Bytes of hints that a node stores per target, and in total. Above these, slots are marked dirty
   * for repair.
   */
  readonly hintTargetBytes: number;
  readonly hintTotalBytes: number;
  /** Minimum age of a tombstone before it may be purged. */
  readonly graceMs: number;
  /** The changed rows of `SETTINGS` that have no field. Absent before metadata format 10. */
  readonly chosen?: Readonly<Record<string, SettingValue>> | undefined;
  /** The last change that concerns purges: its version time, and the age forgotten until then. */
  readonly graceChange?: { readonly atMs: number; readonly formerAgeMs: number } | undefined;
  /**
   * Up to this version, the tombstones of expired values may be indexed among the deletes. It is 0 in a
   * cluster that began with metadata format 11 or later, and absent in older data.
   */
  readonly earlyPurgeSinceMs?: number | undefined;
  /** The metadata format at which the cluster began, or last finished an upgrade. Absent below 12. */
  readonly finishedFormat?: number | undefined;
}

/** Whole milliseconds, bytes or percent, or the word of a choice. */
export type SettingValue = number | string;

export const DEFAULT_SETTINGS: ClusterSettings = {
  valueBytesMax: 1024 * 1024,
  defaultReplicationFactor: 3,
  clockSkewMaxMs: 10_000,
  clockSkewWarnMs: 500,
  hintWindowMs: 3 * 3_600_000,
  hintTargetBytes: 1024 * 1024 * 1024,
  hintTotalBytes: 4 * 1024 * 1024 * 1024,
  graceMs: 10 * 24 * 3_600_000,
};

/** A new cluster has no earlier release to go back to. */
export const NEW_CLUSTER_SETTINGS: ClusterSettings = {
  ...DEFAULT_SETTINGS,
  earlyPurgeSinceMs: 0,
  finishedFormat: FINISHED_FORMAT,
};

/** A setting that `kv cluster settings` shows and changes. */
export type Setting = { readonly summary: string } & (
  | { readonly kind: 'choice'; readonly choices: readonly string[]; readonly byDefault: string }
  | {
      readonly kind: 'duration' | 'size' | 'percent';
      readonly min: number;
      readonly max: number;
      /** Undefined if each node derives its own. */
      readonly byDefault: number | undefined;
      /** The field that holds the value in force, for a setting that is older than the command. */
      readonly field?: 'valueBytesMax' | 'hintWindowMs' | 'graceMs';
    }
);

const HINT_SPACE = { kind: 'size', min: 2 ** 20, max: 2 ** 44, byDefault: undefined } as const;

/**
 * The settings that an operator can change. A row is all that the command, the log and the audit
 * need. A node stores a name that it does not know and ignores it, so a new row needs a new metadata
 * format only if nodes must agree on its value.
 */
export const SETTINGS = {
  'latency-target': {
    summary: 'p99 that requests should stay below',
    kind: 'duration',
    min: 1,
    max: 5_000,
    byDefault: 10,
  },
  'value-limit': {
    summary: 'largest value that a client may write',
    kind: 'size',
    min: 1024,
    // A transaction, a batch of a restore and a plain gRPC message hold 4 MiB, with keys.
    max: 3 * 2 ** 20,
    byDefault: DEFAULT_SETTINGS.valueBytesMax,
    field: 'valueBytesMax',
  },
  'tombstone-grace': {
    summary: 'age at which a delete may be purged',
    kind: 'duration',
    min: 60_000,
    max: 365 * 86_400_000,
    byDefault: DEFAULT_SETTINGS.graceMs,
    field: 'graceMs',
  },
  'hint-window': {
    summary: 'how long a node keeps a hint',
    kind: 'duration',
    min: 10_000,
    max: 30 * 86_400_000,
    byDefault: DEFAULT_SETTINGS.hintWindowMs,
    field: 'hintWindowMs',
  },
  'early-purge': {
    summary: 'purge expired values early',
    kind: 'choice',
    choices: ['on', 'off'],
    byDefault: 'on',
  },
  'hint-space': { summary: "each node's disk space for hints", ...HINT_SPACE },
  'hint-peer-space': { summary: "each node's space for one peer's hints", ...HINT_SPACE },
  favour: {
    summary: 'who comes first: clients or background work',
    kind: 'choice',
    choices: ['clients', 'balanced', 'work'],
    byDefault: 'balanced',
  },
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof SETTINGS;

export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[];

type ValueOf<S extends Setting> = S extends { readonly choices: readonly (infer Word)[] }
  ? Word
  : number | S['byDefault'];

/** Returns the value in force. Read it at each use, because it changes while the node runs. */
export function settingOf<N extends SettingName>(
  settings: Partial<ClusterSettings> | undefined,
  name: N,
): ValueOf<(typeof SETTINGS)[N]> {
  const row: Setting = SETTINGS[name];
  const value = 'field' in row ? settings?.[row.field] : settings?.chosen?.[name];
  return (value ?? row.byDefault) as ValueOf<(typeof SETTINGS)[N]>;
}
