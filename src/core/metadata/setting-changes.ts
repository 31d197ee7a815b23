import { exactDuration, parseDuration } from '../../stdx/duration.js';
import { exactSize, parseSize } from '../../stdx/size.js';
import { badUsage, KvError } from '../errors.js';
import { FINISHED_FORMAT } from '../features.js';
import { graceOf } from '../repair/cut-offs.js';
import { GRACE_CHANGE_MS, forgottenAgeAt } from '../repair/forgotten-age.js';
import { purgePolicyOf } from '../repair/purge-policy.js';
import {
  SETTING_NAMES,
  settingOf,
  SETTINGS,
  type ClusterSettings,
  type Setting,
  type SettingName,
  type SettingValue,
} from '../settings.js';
import type { ClusterMetadata, NamespaceSpec } from './cluster-metadata.js';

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
  checkGrace(after, { graceMs: after.graceMs, title: 'tombstone-grace' });
  if ((settingOf(after, 'hint-peer-space') ?? 0) > (settingOf(after, 'hint-space') ?? Infinity))
    throw settingRefused('hint-peer-space must not be larger than hint-space: change both');
  for (const namespace of namespaces) checkGraceOf(namespace, after, graceOf(before, namespace));
  const concernsPurges =
    after.graceMs !== before.graceMs ||
    purgePolicyOf(after).forgottenAgeMs !== purgePolicyOf(before).forgottenAgeMs;
  return concernsPurges ? withGraceChange(before, after, atMs) : after;
}

/**
 * Returns the settings with which the features up to `format` are available, or the same if they are.
 * A cluster from before the early purge keeps its ages, because turning that purge on can drop hints,
 * and makes old versions too old. `kv cluster settings` has the checks for that.
 */
export function finishUpgrade(
  before: ClusterSettings,
  atMs: number,
  format = FINISHED_FORMAT,
): ClusterSettings {
  if ((before.finishedFormat ?? 0) >= format) return before;
  const finished = { ...before, finishedFormat: format };
  if (before.earlyPurgeSinceMs !== undefined) return finished;
  const earlyPurgeSinceMs = atMs + GRACE_CHANGE_MS;
  return withValue({ ...finished, earlyPurgeSinceMs }, ['early-purge', 'off']);
}

function withGraceChange(
  before: ClusterSettings,
  after: ClusterSettings,
  atMs: number,
): ClusterSettings {
  return { ...after, graceChange: { atMs, formerAgeMs: forgottenAgeAt(before, atMs) } };
}

/**
 * Checks a namespace's new grace period, which was `formerMs` until now.
 * @throws KvError KV_USAGE, KV_SETTING_REFUSED
 */
export function checkOwnGrace(
  namespace: NamespaceSpec,
  settings: ClusterSettings,
  formerMs: number,
): void {
  if (namespace.graceMs !== undefined)
    parseValue('tombstone-grace', exactDuration(namespace.graceMs));
  checkGraceOf(namespace, settings, formerMs);
}

function checkGraceOf(namespace: NamespaceSpec, settings: ClusterSettings, formerMs: number): void {
  const { name, changesMs = 0 } = namespace;
  const graceMs = graceOf(settings, namespace);
  const title =
    namespace.graceMs === undefined ? 'tombstone-grace' : `the tombstone-grace of ${name}`;
  checkGrace(settings, { graceMs, title });
  if (graceMs < formerMs && changesMs > graceMs)
    throw settingRefused(
      `the feed of namespace ${name} keeps changes for longer than tombstone-grace (${exactDuration(graceMs)}), and needs the tombstones for that long: shorten the feed first`,
      `kv namespace show ${name}`,
    );
}

function checkGrace(
  { hintWindowMs }: ClusterSettings,
  { graceMs, title }: { readonly graceMs: number; readonly title: string },
): void {
  if (hintWindowMs >= graceMs)
    throw settingRefused(
      `hint-window (${exactDuration(hintWindowMs)}) must be shorter than ${title} (${exactDuration(graceMs)}), or a late hint could revive a deleted key: change both`,
    );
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
  if (before.finishedFormat !== after.finishedFormat)
    changes.push(`the upgrade to metadata format ${after.finishedFormat} is finished`);
  return changes.join(', ') || 'the cluster settings change';
}
