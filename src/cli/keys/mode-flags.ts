import { Flags, type Interfaces } from '@oclif/core';
import type { ConditionOptions } from '../../client/input/transaction-input.js';
import { badUsage, KvError } from '../../core/errors.js';
import {
  COMPARISONS,
  parseCounter,
  type KeyCondition,
  type Transaction,
  type TransactionWrite,
} from '../../core/transaction.js';
import { parseVersion, type Version } from '../../core/version/version.js';
import type { KeyEncoding } from '../../host/key-encoding.js';
import { fromHex } from '../../stdx/bytes.js';
import { quoted } from '../../stdx/nearest.js';
import { argumentBytes, parseKey } from './keys.js';

const SERIAL = 'SERIAL MODE';

/** Makes a write in a serial namespace safe to repeat. */
export const ID_FLAG = {
  id: Flags.string({
    helpGroup: SERIAL,
    helpValue: 'ID',
    summary: 'apply at most once, however often it is repeated in 24 hours',
  }),
};

/** The conditions of `put` and `delete`. */
export const CONDITION_FLAGS = {
  'if-version': Flags.custom<Version>({
    helpGroup: SERIAL,
    helpValue: 'VERSION',
    summary: 'only if the key has this version',
    parse: async (text) => versionIn(text),
  })(),
  'if-value': Flags.string({
    helpGroup: SERIAL,
    helpValue: 'TEXT',
    summary: 'only if the key has this value',
  }),
  ...ID_FLAG,
};

export const IF_ABSENT_FLAG = {
  'if-absent': Flags.boolean({
    helpGroup: SERIAL,
    summary: 'only if the key has no value',
    exclusive: ['if-version', 'if-value'],
  }),
};

/** The context of an earlier read in a siblings namespace. */
export const CONTEXT_FLAG = {
  'causal-context': Flags.custom<Uint8Array>({
    helpGroup: 'SIBLINGS MODE',
    helpValue: 'HEX',
    summary: 'replace only the values seen by the read that returned this context',
    parse: async (text) => {
      const bytes = fromHex(text);
      if (bytes !== undefined && bytes.length > 0) return bytes;
      throw new KvError(
        'KV_CONTEXT_INVALID',
        `${quoted(text)} is not a context: read the key with --json and copy its context`,
      );
    },
  })(),
};

/** Returns the client options for the given flags, or undefined if the write is a plain one. */
export function conditionOptions(flags: {
  readonly 'if-absent'?: boolean | undefined;
  readonly 'if-version': Version | undefined;
  readonly 'if-value': string | undefined;
  readonly id: string | undefined;
}): ConditionOptions | undefined {
  const { 'if-absent': ifAbsent, 'if-version': ifVersion, 'if-value': value, id } = flags;
  if (ifAbsent !== true && (ifVersion ?? value ?? id) === undefined) return undefined;
  return {
    ifAbsent,
    ...(ifVersion === undefined ? {} : { ifVersion }),
    ...(value === undefined ? {} : { ifValue: comparedValue(value) }),
  };
}

const repeatable = (helpGroup: string, helpValue: string, summary: string) =>
  Flags.string({ helpGroup, helpValue, summary, multiple: true, multipleNonGreedy: true });

/** The conditions and writes of `txn`. */
export const TRANSACTION_FLAGS = {
  if: repeatable('CONDITION', "'KEY>=N'", `compare a counter with ${COMPARISONS.join(' ')}`),
  'if-absent': repeatable('CONDITION', 'KEY', 'the key has no value'),
  'if-present': repeatable('CONDITION', 'KEY', 'the key has a value'),
  'if-value': repeatable('CONDITION', 'KEY=TEXT', 'the key has this value'),
  'if-version': repeatable('CONDITION', 'KEY=VERSION', 'the key has this version'),
  'if-empty': repeatable(
    'CONDITION',
    'PREFIX',
    'no key starts with this prefix, which has a {tag}',
  ),
  put: repeatable('WRITE', 'KEY=TEXT', 'write a value'),
  add: repeatable('WRITE', 'KEY=N', 'add to a counter; N may be negative'),
  delete: repeatable('WRITE', 'KEY', 'delete a key'),
  append: repeatable(
    'WRITE',
    'PREFIX=TEXT',
    'write under a new key that sorts last; needs a {tag}',
  ),
};

type TransactionFlags = Partial<Interfaces.InferredFlags<typeof TRANSACTION_FLAGS>>;

/** Parses the flags of `txn`, except `--if-empty`. @throws KvError KV_USAGE, KV_KEY_INVALID */
export function parseTransaction(
  flags: TransactionFlags,
  encoding: KeyEncoding,
): Transaction<KeyCondition> {
  const keys = (name: keyof typeof TRANSACTION_FLAGS) =>
    (flags[name] ?? []).map((text) => parseKey(text, encoding));
  const pairs = (name: keyof typeof TRANSACTION_FLAGS) =>
    (flags[name] ?? []).map((text) => pairIn(name, text, encoding));
  const values = (kind: 'put' | 'append') =>
    pairs(kind).map(([key, text]): TransactionWrite => {
      const value = argumentBytes(text, 'write binary values with the client library');
      return { kind, key, value, ttlMs: undefined };
    });
  return {
    conditions: [
      ...(flags.if ?? []).map((text) => comparisonIn(text, encoding)),
      ...keys('if-absent').map((key): KeyCondition => ({ kind: 'absent', key })),
      ...keys('if-present').map((key): KeyCondition => ({ kind: 'present', key })),
      ...pairs('if-value').map(([key, text]): KeyCondition => ({
        kind: 'value',
        key,
        value: comparedValue(text),
      })),
      ...pairs('if-version').map(([key, text]): KeyCondition => ({
        kind: 'version',
        key,
        version: versionIn(text),
      })),
    ],
    writes: [
      ...values('put'),
      ...pairs('add').map(([key, text]): TransactionWrite => ({
        kind: 'add',
        key,
        amount: integerIn(text),
        ttlMs: undefined,
      })),
      ...keys('delete').map((key): TransactionWrite => ({ kind: 'delete', key })),
      ...values('append'),
    ],
  };
}

/** Parses an amount or an operand. @throws KvError KV_USAGE */
export function integerIn(text: string): bigint {
  const number = parseCounter(text);
  if (number !== undefined) return number;
  throw badUsage(`${quoted(text)} is not a 64-bit integer: use a whole number, such as 5 or -100`);
}

/** A base64 key with its padding, followed by the separator. */
const PADDED_KEY = /^(?:[^=]{4})*(?:[^=]{2}==|[^=]{3}=)(?==)/;

/** Splits `KEY=TEXT` at the first `=` that is not part of the key's encoding. */
function pairIn(
  name: keyof typeof TRANSACTION_FLAGS,
  text: string,
  encoding: KeyEncoding,
): readonly [key: Uint8Array, text: string] {
  const padded = encoding === 'base64' ? PADDED_KEY.exec(text)?.[0] : undefined;
  const at = padded?.length ?? text.indexOf('=');
  if (at >= 0) return [parseKey(text.slice(0, at), encoding), text.slice(at + 1)];
  const form = String(TRANSACTION_FLAGS[name].helpValue);
  throw badUsage(`--${name}: ${quoted(text)} has no "=": use ${form}`);
}

function comparisonIn(text: string, encoding: KeyEncoding): KeyCondition {
  const [, key = '', operator, operand = ''] =
    /^(.*?)([!<>=]?=|[<>]) *([+-]?\d+)$/s.exec(text) ?? [];
  const comparison = operator === '=' ? '==' : COMPARISONS.find((one) => one === operator);
  // A mistyped operator, such as =>, would otherwise become part of the key.
  const isMistyped = encoding === 'utf8' && /[!<>=]$/.test(key);
  if (comparison === undefined || isMistyped)
    throw badUsage(
      `--if: ${quoted(text)} does not compare a key with an integer: use 'KEY>=100' in quotes, or --if-value for text`,
    );
  return {
    kind: 'number',
    key: parseKey(key.trimEnd(), encoding),
    comparison,
    operand: integerIn(operand),
  };
}

function versionIn(text: string): Version {
  const version = parseVersion(text);
  if (version !== undefined) return version;
  throw badUsage(
    `--if-version: ${quoted(text)} is not a version: read the key with --json and copy its version`,
  );
}

function comparedValue(text: string): Uint8Array {
  return argumentBytes(text, 'compare a binary value with --if-version');
}
