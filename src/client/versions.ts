import { KvError } from '../core/errors.js';
import type { ClientResult, Sibling } from '../core/operations.js';
import * as core from '../core/version/version.js';
import type { Version } from '../core/version/version.js';
import { keepShapes } from '../stdx/keep-shapes.js';
import { NUMBER, objectWith, TEXT, type Check } from './input/arguments.js';

const VERSION_FIELDS = objectWith('the version from a read or write', {
  ms: NUMBER,
  logical: NUMBER,
  writerHi: NUMBER,
  writerLo: NUMBER,
});

/** Accepts a version or a text. */
export const VERSION: Check = (name, given) => {
  if (typeof given !== 'string') VERSION_FIELDS(name, given);
};

/** Not enumerable, and not on a prototype, because programs compare versions with plain objects. */
const TO_STRING = {
  value(this: Version): string {
    return core.formatVersion(this);
  },
  writable: true,
  configurable: true,
};

/**
 * Returns a version's text, as the CLI prints it. Texts sort in the order of their versions.
 * @throws TypeError if it is not a version
 */
export function formatVersion(version: Version | string): string {
  return core.formatVersion(versionOf('version', version));
}

/** Returns the version with this text. @throws TypeError if it is not a version's text */
export function parseVersion(text: string): Version {
  TEXT('text', text);
  const version = versionOf('text', text);
  addText(version);
  return version;
}

/**
 * Orders versions or their texts: negative if `a` is older, zero if equal, and otherwise positive.
 * @throws TypeError if either is not a version
 */
export function compareVersions(a: Version | string, b: Version | string): number {
  return Math.sign(core.compareVersions(versionOf('a', a), versionOf('b', b)));
}

/** Validates and copies a program's version. @throws TypeError naming the argument */
export function versionOf(name: string, given: Version | string | undefined): Version {
  VERSION(name, given);
  const text = typeof given === 'object' ? core.formatVersion(given) : String(given);
  const version = core.parseVersion(text);
  if (version !== undefined) return version;
  throw new TypeError(`${name} is not a version: pass the version from a read or write`);
}

/** Makes `String` give the text of each version in the result or error of an operation. */
export function addResultTexts(end: ClientResult | KvError): void {
  if (end instanceof KvError) {
    addText(end.supersededBy);
    addText(end.condition?.version);
  } else if (end.kind === 'written') {
    addText(end.version);
    addText(end.overwrittenBy);
  } else addKeyTexts(end);
}

/** The versions that a read, scan or feed reports of one key. */
export interface KeyVersions {
  readonly version: Version | undefined;
  readonly siblings?: readonly Sibling[] | undefined;
}

/** Makes `String` give the text of a key's versions. */
export function addKeyTexts({ version, siblings }: KeyVersions): void {
  addText(version);
  if (siblings !== undefined) for (const sibling of siblings) addText(sibling.version);
}

function addText(version: Version | undefined): void {
  // It must not throw if a program's own transport has frozen its results.
  if (version !== undefined) Reflect.defineProperty(version, 'toString', TO_STRING);
}

keepShapes(parseVersion('ffffffffffff0000-ffffffffffffffff'));
