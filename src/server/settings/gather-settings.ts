import { existsSync } from 'node:fs';
import { KvError } from '../../core/errors.js';
import { ConfigFile, type FileEntry } from '../../host/config-file.js';
import { isOfService } from '../../host/kubernetes.js';
import { nearest } from '../../stdx/nearest.js';
import { readVariable, type Variables } from '../../stdx/variables.js';
import { withoutCredentials } from '../../stdx/wording.js';
import {
  NODE_PREFIX,
  NODE_SETTINGS,
  variableOf,
  type NodeSettingName,
  type Setting,
} from './node-settings.js';
import { isWrong, parseSetting, type SettingValue, type Wrong } from './setting-values.js';

/** An explicit setting and its source, such as `--listen`, `KV_NODE_LISTEN` or `kv.toml:3`. */
export interface GivenSetting<T = unknown> {
  readonly text: string;
  readonly origin: string;
  readonly value: T;
}

/** The explicit settings, validated but without defaults. */
export type RawSettings = {
  readonly [N in NodeSettingName]?: GivenSetting<SettingValue<N>>;
};

/** The settings of one program. */
export interface SettingsSchema<Name extends string = string> {
  readonly settings: readonly (Setting & { readonly name: Name })[];
  /** Begins the names of its environment variables. */
  readonly prefix: string;
  /** Returns the value, or a `Wrong`. */
  parse(name: Name, text: string): unknown;
}

export interface SettingSources {
  readonly flags: Readonly<Partial<Record<string, string>>>;
  readonly env: Variables;
  readonly file: string | undefined;
}

export const NODE_SCHEMA: SettingsSchema<NodeSettingName> = {
  settings: NODE_SETTINGS,
  prefix: NODE_PREFIX,
  parse: parseSetting,
};

/** A configuration error and, if it is in the file, its line. */
interface Problem {
  readonly line?: number | undefined;
  readonly text: string;
}

/** A setting before validation. */
interface Candidate {
  readonly text: string;
  readonly origin: string;
  /** Builds an error that points at the value's source. */
  readonly problem: (wanted: string) => Problem;
}

interface Found {
  readonly settings: Readonly<Record<string, Candidate>>;
  readonly problems: readonly Problem[];
}

/** Maps names that other programs use to the equivalent kv setting. */
const SYNONYMS: Readonly<Record<string, NodeSettingName>> = {
  address: 'listen',
  bind: 'listen',
  port: 'listen',
  seeds: 'join',
  cluster: 'cluster-name',
  'node-name': 'name',
  dir: 'data-dir',
  'data-directory': 'data-dir',
  datacenter: 'dc',
  zone: 'rack',
  maxmemory: 'memory',
  'max-memory': 'memory',
  'memory-limit': 'memory',
};

/** Returns a node's settings. @throws KvError KV_CONFIG_INVALID */
export function gatherSettings(sources: SettingSources): RawSettings {
  // Each value came from its setting's parser, but TypeScript cannot track that.
  return gather(NODE_SCHEMA, sources) as RawSettings;
}

/**
 * Merges settings from all sources. Flags override environment variables, which override the file.
 * @throws KvError KV_CONFIG_INVALID listing every error and its location
 */
export function gather<Name extends string>(
  schema: SettingsSchema<Name>,
  sources: SettingSources,
): Partial<Record<Name, GivenSetting>> {
  const found = [
    fromSharedVariables(sources.env),
    ...(sources.file === undefined ? [] : [fromFile(schema, ConfigFile.read(sources.file))]),
    fromEnv(schema, sources.env),
    fromFlags(sources.flags),
  ];
  const candidates: Record<string, Candidate> = {};
  for (const one of found) Object.assign(candidates, one.settings);
  const problems = found.flatMap((one) => one.problems);
  const settings: Partial<Record<Name, GivenSetting>> = {};
  for (const { name } of schema.settings) {
    const given = candidates[name];
    if (given === undefined) continue;
    const { text, origin } = given;
    const value = schema.parse(name, text);
    if (isWrong(value))
      problems.push(given.problem(`${shown(text)} is not valid: ${value.wanted}`));
    else settings[name] = { text, origin, value };
  }
  if (problems.length === 0) return settings;
  problems.sort((a, b) => (a.line ?? PLACELESS) - (b.line ?? PLACELESS));
  throw new KvError('KV_CONFIG_INVALID', problems.map(({ text }) => text).join('\n'));
}

/** Sorts errors in variables and flags after errors in the file. */
const PLACELESS = Number.MAX_SAFE_INTEGER;

function shown(text: string): string {
  return text === '' ? 'an empty string' : JSON.stringify(withoutCredentials(text));
}

function fromFlags(flags: Readonly<Record<string, string | undefined>>): Found {
  const settings: Record<string, Candidate> = {};
  for (const [name, text] of Object.entries(flags))
    if (text !== undefined) settings[name] = candidate(`--${name}`, text);
  return { settings, problems: [] };
}

/** Several programs share these variables. A program's own setting wins. */
function fromSharedVariables(env: Variables): Found {
  const settings: Record<string, Candidate> = {};
  for (const name of ['s3-endpoint', 's3-addressing', 'backup-key-file', 'insecure']) {
    const text = readVariable(env, variableOf(name, 'KV_'));
    if (text !== undefined) settings[name] = candidate(variableOf(name, 'KV_'), text);
  }
  return { settings, problems: [] };
}

function fromEnv(schema: SettingsSchema, env: Variables): Found {
  const settings: Record<string, Candidate> = {};
  const problems: Problem[] = [];
  for (const variable of Object.keys(env)) {
    if (!variable.startsWith(schema.prefix)) continue;
    const name = variable.slice(schema.prefix.length).toLowerCase().replaceAll('_', '-');
    const text = readVariable(env, variable);
    if (name === 'config' || text === undefined) continue;
    if (isSetting(schema, name)) settings[name] = candidate(variable, text);
    else if (!isOfService(variable, text))
      problems.push({
        text: `unknown setting: ${variable}: ${adviceFor(schema, name, (near) => variableOf(near, schema.prefix))}`,
      });
  }
  return { settings, problems };
}

function candidate(origin: string, text: string): Candidate {
  return { text, origin, problem: (wanted) => ({ text: `${origin}: ${wanted}` }) };
}

function fromFile(schema: SettingsSchema, file: ConfigFile): Found {
  const settings: Record<string, Candidate> = {};
  const problems: Problem[] = [...file.problems];
  for (const entry of file.entries) {
    const { key, place } = entry;
    const problem = (wanted: string): Problem => file.problem(place.value, `${key}: ${wanted}`);
    const setting = schema.settings.find(({ name }) => name === key);
    if (setting === undefined) {
      problems.push(file.problem(place.key, unknownKey(schema, entry)));
      continue;
    }
    const text = textOf(entry, setting.value === 'list');
    const wrong = isWrong(text) ? text.wanted : lostText(file, key, text);
    if (isWrong(text) || wrong !== undefined) problems.push(problem(wrong ?? ''));
    else settings[key] = { text, origin: `${file.path}:${place.key.line}`, problem };
  }
  return { settings, problems };
}

/**
 * Returns advice if decoding lost characters of a value. Also points to any data directory created
 * under the garbled name, so that its data is not lost.
 */
function lostText(file: ConfigFile, key: string, text: string): string | undefined {
  const wrong = file.encodingProblem(text);
  if (wrong === undefined || key !== 'data-dir' || !existsSync(text)) return wrong;
  return `${wrong}; this node's data is in ${JSON.stringify(text)}: rename that directory to the intended name`;
}

/** Converts a TOML value to the equivalent flag text. */
function textOf({ value, written }: FileEntry, isList: boolean): string | Wrong {
  if (typeof value === 'string') return value;
  if (typeof value === 'boolean') return String(value);
  if (typeof value === 'number' || typeof value === 'bigint')
    return /^\d[\d._]*$/.test(written) ? written.replaceAll('_', '') : String(value);
  if (value instanceof Date) return { wanted: 'put the value in quotes' };
  if (!Array.isArray(value)) return { wanted: 'use one value, not a table' };
  if (!isList && value.length !== 1) return { wanted: 'use one value, not a list' };
  return value.every((item) => typeof item === 'string')
    ? value.join(',')
    : { wanted: 'put each list item in quotes' };
}

function unknownKey(schema: SettingsSchema, { key, value }: FileEntry): string {
  const isGroup =
    typeof value === 'object' &&
    value !== null &&
    Object.keys(value).some((name) => isSetting(schema, name));
  if (isGroup) return `settings belong at the top level: remove [${key}]`;
  return `unknown setting: key ${key}: ${adviceFor(schema, key, (name) => name)}`;
}

function adviceFor(schema: SettingsSchema, name: string, show: (near: string) => string): string {
  const names = schema.settings.map((setting) => setting.name);
  const near = nearest(name, names) ?? names.find((known) => known === SYNONYMS[name]);
  return near === undefined ? 'no setting has a similar name' : `did you mean ${show(near)}?`;
}

function isSetting({ settings }: SettingsSchema, name: string): boolean {
  return settings.some((setting) => setting.name === name);
}
