import { exactDuration, parseDuration } from '../../stdx/duration.js';
import { exactSize, parseSize } from '../../stdx/size.js';
import { badUsage, KvError } from '../errors.js';
import { forgottenAgeAt } from '../repair/forgotten-age.js';
import {
  SETTING_NAMES,
  settingOf,
  SETTINGS,
  type ClusterSettings,
  type Setting,
  type SettingName,
  type SettingValue,
} from '../settings.js';
import type { ClusterMetadata } from './cluster-metadata.js';

/** New values. Undefined lets each node derive its own. */
export type SettingEdits = ReadonlyMap<SettingName, SettingValue | undefined>;

const KINDS = {
  duration: { parse: parseDuration, format: exactDuration },
  size: { parse: parseSize, format: exactSize },
  percent: {
    parse: (text: string) => (/^\d+%?$/.test(text) ? parseInt(text, 10) : undefined),
    format: (percent: number) => `${percent}%`,
  },
};

/** Formats a value as an operator would type it. */
export function settingText({ kind }: Setting, value: SettingValue | undefined): string {
  if (value === undefined) return 'auto';
  return kind === 'choice' ? String(value) : KINDS[kind].format(Number(value));
}

/** Words the values that a setting allows. */
export function rangeText(row: Setting): string {
  if (row.kind === 'choice') return row.choices.join(', ');
  return `${settingText(row, row.min)} to ${settingText(row, row.max)}`;
}

/** No valid value is longer, and parsing megabytes of digits would hold the event loop. */
const VALUE_LENGTH_MAX = 256;

/** Parses values as an operator types them. @throws KvError KV_USAGE */
export function parseEdits(texts: Readonly<Record<string, string>>): SettingEdits {
  return new Map(
    Object.entries(texts).map(([given, text]) => {
      const name = SETTING_NAMES.find((one) => one === given);
      if (name !== undefined) return [name, parseValue(name, text)];
      throw badUsage(`${JSON.stringify(given)} is not a setting: use ${SETTING_NAMES.join(', ')}`);
    }),
  );
}

/** Parses one setting's value. @throws KvError KV_USAGE */
export function parseValue(name: SettingName, text: string): SettingValue | undefined {
  const row = SETTINGS[name] as Setting;
  if (text === 'default' || text === settingText(row, row.byDefault)) return row.byDefault;
  if (row.kind !== 'choice') {
    const value = text.length > VALUE_LENGTH_MAX ? NaN : (KINDS[row.kind].parse(text) ?? NaN);
    if (value >= row.min && value <= row.max) return value;
  } else if (row.choices.includes(text)) return text;
  throw badUsage(
    `${JSON.stringify(text)} is not a valid ${name}: use ${rangeText(row)}, or default`,
  );
}

/**
 * Returns the settings after edits at a version time, or the same object if nothing changes.
 * @throws KvError KV_SETTING_REFUSED
 */
export function editSettings(
  { settings: before, namespaces }: ClusterMetadata,
  edits: SettingEdits,
  atMs: number,
): ClusterSettings {
  const after = [...edits].reduce(withValue, before);
  if (after === before) return before;
  const { graceMs, hintWindowMs } = after;
  const grace = `tombstone-grace (${exactDuration(graceMs)})`;
  if (hintWindowMs >= graceMs)
    throw settingRefused(
      `hint-window (${exactDuration(hintWindowMs)}) must be shorter than ${grace}, or a late hint could revive a deleted key: change both`,
    );
  if ((settingOf(after, 'hint-peer-space') ?? 0) > (settingOf(after, 'hint-space') ?? Infinity))
    throw settingRefused('hint-peer-space must not be larger than hint-space: change both');
  if (graceMs === before.graceMs) return after;
  const feed = namespaces.find(({ changesMs = 0 }) => changesMs > graceMs);
  if (feed !== undefined && graceMs < before.graceMs)
    throw settingRefused(
      `the feed of namespace ${feed.name} keeps changes for longer than ${grace}, so its consumers could get deletions without versions: shorten the feed first`,
      `kv namespace show ${feed.name}`,
    );
  return { ...after, graceChange: { atMs, formerAgeMs: forgottenAgeAt(before, atMs) } };
}

function withValue(
  settings: ClusterSettings,
  [name, value]: readonly [SettingName, SettingValue | undefined],
): ClusterSettings {
  const row: Setting = SETTINGS[name];
  if (value === settingOf(settings, name)) return settings;
  if ('field' in row) return { ...settings, [row.field]: value };
  const { [name]: _, ...others } = settings.chosen ?? {};
  const isDefault = value === undefined || value === row.byDefault;
  return { ...settings, chosen: isDefault ? others : { ...others, [name]: value } };
}

export function settingRefused(message: string, hint = 'kv cluster settings'): KvError {
  return new KvError('KV_SETTING_REFUSED', message, { hints: [hint] });
}

/** Describes a change for the events and the audit log. */
export function describeSettings(before: ClusterSettings, after: ClusterSettings): string {
  const changes = SETTING_NAMES.flatMap((name) => {
    const text = (one: ClusterSettings) => settingText(SETTINGS[name], settingOf(one, name));
    return text(before) === text(after)
      ? []
      : `${name} changes from ${text(before)} to ${text(after)}`;
  });
  return changes.join(', ') || 'the cluster settings change';
}
