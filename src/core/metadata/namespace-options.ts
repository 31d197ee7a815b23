import { exactDuration } from '../../stdx/duration.js';
import { exactSize } from '../../stdx/size.js';
import { FEED_LIMITS } from '../feed/feed-limits.js';
import { formatRateLimit, type NamespaceLimits, type RateLimit } from '../rate-limit.js';
import {
  count,
  objectOf,
  oneOf,
  optional,
  orUndefined,
  text,
  type Optional,
  type Read,
} from './json-reader.js';

/** The settings of a namespace that can be altered without moving data. */
export interface NamespaceOptions extends NamespaceLimits {
  /** TTL for a put that specifies none. Undefined means no expiry. */
  readonly defaultTtlMs: number | undefined;
  /** Consistency level for an operation that specifies none. */
  readonly defaultLevel: string;
  /** How nodes compress its values on disk. Absent means not at all. */
  readonly compression?: 'snappy' | undefined;
  /** How long its change feed keeps a change. Absent while the feed is off. */
  readonly changesMs?: number | undefined;
  /** The most that the feed takes on each node. Absent for the default. */
  readonly changesBytes?: number | undefined;
  /** The age at which its deletes may be purged. Absent for the cluster's `tombstone-grace`. */
  readonly graceMs?: number | undefined;
}

export type OptionName = keyof NamespaceOptions;

/** How one option is named, stored and sent. */
interface OptionRow {
  /** Its flag in `kv namespace create` and `alter`. */
  readonly flag: string;
  /** Its name in the audit log. */
  readonly audited: string;
  /** Reads it from the metadata's JSON. */
  readonly stored: Read<unknown> | Optional<unknown>;
  /** The first metadata format that can store it. */
  readonly since: number;
  /** The word with which an `alter` removes it, and the value that stands for the word on the wire. */
  readonly off?: { readonly word: string; readonly sent: string | number | RateLimit };
  /** It is removed together with this option. */
  readonly partOf?: OptionName;
  /** Writes its value as its flag would take it. Different values must give different texts. */
  readonly format: (options: NamespaceOptions) => string;
}

const RATE_LIMIT = {
  stored: optional(objectOf({ count, periodMs: count })),
  since: 7,
  off: { word: 'off', sent: { count: 0, periodMs: 0 } },
} as const;

/** The order of the rows is that of the fields in the audit log. */
const ROWS = {
  defaultTtlMs: {
    flag: 'default-ttl',
    audited: 'ttl-ms',
    stored: orUndefined(count),
    since: 2,
    off: { word: 'none', sent: 0 },
    format: ({ defaultTtlMs: ms }) => (ms === undefined ? 'none' : exactDuration(ms)),
  },
  defaultLevel: {
    flag: 'default-consistency',
    audited: 'level',
    stored: text,
    since: 2,
    format: ({ defaultLevel }) => defaultLevel,
  },
  limit: {
    flag: 'limit',
    audited: 'limit',
    ...RATE_LIMIT,
    format: ({ limit }) => formatRateLimit(limit),
  },
  keyLimit: {
    flag: 'key-limit',
    audited: 'key-limit',
    ...RATE_LIMIT,
    format: ({ keyLimit }) => formatRateLimit(keyLimit),
  },
  compression: {
    flag: 'compression',
    audited: 'compression',
    stored: optional(oneOf(['snappy'])),
    since: 8,
    off: { word: 'none', sent: 'none' },
    format: ({ compression = 'none' }) => compression,
  },
  changesMs: {
    flag: 'changes',
    audited: 'changes-ms',
    stored: optional(count),
    since: 9,
    off: { word: 'off', sent: 0 },
    format: ({ changesMs: ms }) => (ms === undefined ? 'off' : exactDuration(ms)),
  },
  changesBytes: {
    flag: 'changes-size',
    audited: 'changes-bytes',
    stored: optional(count),
    since: 9,
    partOf: 'changesMs',
    format: ({ changesBytes = FEED_LIMITS.sizeBytes.default }) => exactSize(changesBytes),
  },
  graceMs: {
    flag: 'tombstone-grace',
    audited: 'grace-ms',
    stored: optional(count),
    since: 11,
    off: { word: 'default', sent: 0 },
    format: ({ graceMs: ms }) => (ms === undefined ? 'default' : exactDuration(ms)),
  },
} as const satisfies Record<OptionName, OptionRow>;

type Rows = typeof ROWS;

/** The table of the options. Code that stores, sends or copies them loops over it. */
export const NAMESPACE_OPTIONS: Readonly<Record<OptionName, OptionRow>> = ROWS;
export const OPTION_NAMES = Object.keys(ROWS) as readonly OptionName[];

/** A new value for an option, the word that removes it, or undefined to leave it unchanged. */
type OptionEdit<Name extends OptionName> =
  | NamespaceOptions[Name]
  | (Rows[Name] extends { readonly off: { readonly word: infer Word } } ? Word : never)
  | undefined;

/** What an `alter` changes. */
export type OptionEdits = { readonly [Name in OptionName]?: OptionEdit<Name> };

/** The same edits, under the names of their flags. */
export type OptionFlags = { readonly [Name in OptionName as Rows[Name]['flag']]: OptionEdit<Name> };

/** Builds an object with a field for each option. */
export function mapOptions<Value>(valueOf: (name: OptionName) => Value): Record<OptionName, Value> {
  const entries = OPTION_NAMES.map((name) => [name, valueOf(name)]);
  return Object.fromEntries(entries) as Record<OptionName, Value>;
}

/** How to read the options from the metadata's JSON. */
export const STORED_OPTIONS = mapOptions((name) => ROWS[name].stored) as {
  readonly [Name in OptionName]: Rows[Name]['stored'];
};

/** Copies the options of a namespace or an entry, and none of its other fields. */
export function optionsOf(source: NamespaceOptions): NamespaceOptions {
  return mapOptions((name) => source[name]) as NamespaceOptions;
}

/** Whether the edits remove an option. */
export function removes(edits: OptionEdits, name: OptionName): boolean {
  const { off } = NAMESPACE_OPTIONS[name];
  return off !== undefined && edits[name] === off.word;
}

/** Returns the options after the edits. */
export function editedOptions(before: NamespaceOptions, edits: OptionEdits): NamespaceOptions {
  return mapOptions((name) => {
    const { partOf } = NAMESPACE_OPTIONS[name];
    if (removes(edits, name)) return undefined;
    if (partOf !== undefined && removes(edits, partOf)) return edits[name];
    return edits[name] ?? before[name];
  }) as NamespaceOptions;
}

/** Returns the oldest metadata format that can store the options that are set. */
export function formatOfOptions(options: NamespaceOptions): number {
  const set = OPTION_NAMES.filter((name) => options[name] !== undefined);
  return Math.max(...set.map((name) => ROWS[name].since));
}
