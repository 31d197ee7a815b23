import { describe, expect, it } from 'vitest';
import { parseTransaction } from '../../../src/cli/keys/mode-flags.js';
import {
  transactionOf,
  type RangeConditionInput,
} from '../../../src/client/input/transaction-input.js';
import { appendedKey, appendedKeys, APPEND_SUFFIX_BYTES } from '../../../src/core/append.js';
import { decodeEntry, encodeEntry } from '../../../src/core/metadata/metadata-codec.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { levelRefusal } from '../../../src/core/mode-rules.js';
import { conditionsRefusal, sumOf, transactionRefusal } from '../../../src/core/transaction.js';
import { formatVersion } from '../../../src/core/version/version.js';
import {
  clientOpBytes,
  decodeClientFrame,
  writeClientOp,
} from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';

type Flags = Parameters<typeof parseTransaction>[0];

const key = utf8Encode('k');
const version = { ms: 5, logical: 1, writerHi: 2, writerLo: 3 };
const parse = (flags: Flags) => ({ id: undefined, ...parseTransaction(flags, 'utf8') });
const refusalOn = (flags: Flags, text?: string) =>
  conditionsRefusal(parse(flags).conditions, () =>
    text === undefined ? undefined : { value: utf8Encode(text), version },
  );

describe('conditions', () => {
  it.each([
    ['k==10', ['10']],
    ['k=10', ['10']],
    ['k!=10', ['9', '11']],
    ['k<10', ['9']],
    ['k<=10', ['9', '10']],
    ['k>10', ['11']],
    ['k >= 10', ['10', '11']],
  ])('%s holds for %j, and not for a missing key', (text, holding) => {
    const values = ['9', '10', '11', undefined];
    expect(values.filter((value) => refusalOn({ if: [text] }, value) === undefined)).toEqual(
      holding,
    );
  });

  it('report the first failure, without a value that is too large for a trailer', () => {
    const error = refusalOn({ 'if-present': ['k'], 'if-value': ['k=a'] }, 'x'.repeat(1025));
    expect(error?.condition).toEqual({ index: 1, key, found: true, value: undefined, version });
  });
});

describe('ranges', () => {
  const range = (fields: Partial<RangeConditionInput>, ...keys: string[]): RangeConditionInput => ({
    kind: 'range',
    tag: 'a',
    entries: keys.map((one) => ({ key: one, version })),
    ...fields,
  });
  const refusalOf = (...conditions: RangeConditionInput[]) =>
    transactionRefusal({ id: undefined, ...transactionOf({ conditions }) })?.message;
  const many = <T>(length: number, make: (n: number) => T) =>
    Array.from({ length }, (_, n) => make(n));

  it.each<[string[], string | undefined]>([
    [['{a}1', '{a}3'], undefined],
    [['{a}3'], '"{a}1" is gone'],
    [['{a}1'], '"{a}3" is gone'],
    [['{a}1', '{a}2', '{a}3'], '"{a}2" is new'],
    [['{a}1', '{a}3', '{a}4'], '"{a}4" is new'],
  ])('name the first key by which %j differs', (keys, words) => {
    const { conditions } = transactionOf({ conditions: [range({}, '{a}3', '{a}1')] });
    const liveIn = () => keys.map((one) => ({ key: utf8Encode(one), version }));
    const error = conditionsRefusal(conditions, () => undefined, { liveIn });
    expect(error?.message).toBe(words && `the range has changed: ${words}`);
  });

  it.each<[string, RangeConditionInput[]]>([
    ['outside its range', [range({}, '{b}1')]],
    ['outside its range', [range({ prefix: '{a}1' }, '{a}2')]],
    ['outside its range', [range({ to: '{a}1' }, '{a}1')]],
    ['twice', [range({}, '{a}1', '{a}1')]],
    ['at most 64 ranges', many(65, () => range({}))],
    ['each key of a range', [range({}, ...many(10_001, (n) => `{a}${n}`))]],
    ['of keys and values', [range({}, ...many(3_000, (n) => `{a}${n}`.padEnd(2_000)))]],
  ])('are refused: %s (%#)', (words, conditions) => {
    expect(refusalOf(...conditions)).toContain(words);
  });

  it('may be many in different hash tags', () => {
    expect(refusalOf(...many(500, (n) => range({ tag: String(n) })))).toBeUndefined();
  });
});

describe('appends', () => {
  it('get keys that sort by version, and then by position', () => {
    const versions = [version, { ...version, writerLo: 16 }, { ...version, ms: 2 ** 47 }];
    const keys = versions.flatMap((one) => [9, 16, 9_999].map((n) => appendedKey(key, one, n)));
    expect(keys.map((one) => utf8Decode(one)).sort()).toEqual(keys.map((one) => utf8Decode(one)));
    expect(new Set(keys.map(({ length }) => length))).toEqual(new Set([1 + APPEND_SUFFIX_BYTES]));
  });

  it('are counted for each prefix, and are no duplicates', () => {
    const transaction = parse({ put: ['{a}=0'], append: ['{a}=1', '{b}=2', '{a}=3'] });
    expect(transactionRefusal(transaction)).toBeUndefined();
    expect(appendedKeys(transaction.writes, version).map((one) => utf8Decode(one))).toEqual([
      '{a}~0000000000050001-0000000200000003-0000',
      '{b}~0000000000050001-0000000200000003-0000',
      '{a}~0000000000050001-0000000200000003-0001',
    ]);
  });
});

describe('additions', () => {
  it.each([
    ['9223372036854775807', 1n, 'KV_COUNTER_OVERFLOW'],
    ['-9223372036854775808', -1n, 'KV_COUNTER_OVERFLOW'],
    ['9223372036854775808', -1n, 'KV_NOT_A_COUNTER'],
    ['', 1n, 'KV_NOT_A_COUNTER'],
    ['0x10', 1n, 'KV_NOT_A_COUNTER'],
    ['1.5', 1n, 'KV_NOT_A_COUNTER'],
  ])('refuse %j plus %s', (text, amount, code) => {
    expect(sumOf({ key, amount }, utf8Encode(text))).toMatchObject({ code });
  });
});

describe('transactions', () => {
  it.each<[Flags, string]>([
    [{}, 'is empty'],
    [{ append: ['{jobs=1'] }, 'no hash tag'],
    [{ append: [`${'{a}'.padEnd(2_010)}=1`] }, 'at most 2009 bytes'],
    [{ put: ['k=1'], delete: ['k'] }, 'twice'],
    [{ delete: Array.from({ length: 10_001 }, (_, i) => `{a}${i}`) }, 'at most 10000'],
    [{ put: [`k=${'x'.repeat(4 << 20)}`] }, 'of keys and values'],
  ])('are refused when invalid (%#)', (flags, message) => {
    expect(transactionRefusal(parse(flags))?.message).toContain(message);
  });

  it.each<Flags>([
    { if: ['k=>1'] },
    { if: ['k'] },
    { if: ['k>1.5'] },
    { add: ['k=1e3'] },
    { put: ['k'] },
    { 'if-version': ['k=7'] },
  ])('reject the flag %j', (flags) => {
    expect(() => parse(flags)).toThrow(expect.objectContaining({ code: 'KV_USAGE' }));
  });

  it('keep base64 padding out of the value', () => {
    expect(parseTransaction({ put: ['aw===a=b'] }, 'base64').writes).toEqual(
      parse({ put: ['k=a=b'] }).writes,
    );
  });

  it('cross the wire unchanged, within their size bound', () => {
    const parts = parse({
      if: ['k<-9223372036854775808'],
      'if-absent': ['a'],
      'if-present': ['b'],
      'if-value': ['c='],
      'if-version': [`d=${formatVersion(version)}`],
      put: ['e=1'],
      add: ['f=9223372036854775807'],
      delete: ['g'],
      append: ['{h}=1'],
    });
    const entries = Array.from({ length: 50 }, (_, n) => ({ key: `{i}${n}`, version }));
    const { conditions } = transactionOf({
      conditions: [{ kind: 'range', prefix: '{i}', entries }],
    });
    const request = {
      writes: parts.writes,
      conditions: [...parts.conditions, ...conditions],
      isOptimistic: true,
      kind: 'transact',
      id: 'é',
      key,
      namespace: 'n',
      level: '',
      trace: false,
      version,
    } as const;
    const writer = new ProtoWriter(64);
    writeClientOp(writer, { id: 1, remainingMs: 9, request });
    expect(writer.finish().length).toBeLessThanOrEqual(clientOpBytes(request));
    expect(decodeClientFrame(new Uint8Array(writer.finish())).ops[0]?.request).toEqual(request);
  });
});

describe.each([
  { mode: 'lww', home: undefined, format: 2, levels: ['any', 'quorum'] },
  { mode: 'siblings', home: undefined, format: 5, levels: ['quorum'] },
  { mode: 'serial', home: undefined, format: 5, levels: ['serial'] },
  { mode: 'serial', home: 'dc1', format: 5, levels: ['serial', 'local-serial'] },
] as const)('mode $mode with home $home', ({ mode, home, format, levels }) => {
  const namespace = { ...DEFAULT_NAMESPACE, id: undefined, mode, home };

  it('accepts only its own levels', () => {
    const all = ['any', 'quorum', 'serial', 'local-serial', 'most'];
    expect(all.filter((level) => levelRefusal(namespace, level) === undefined)).toEqual(levels);
  });

  it('is logged in the oldest format that knows it', () => {
    const entry = { epoch: 2, id: 'a', change: { kind: 'create-namespace', namespace } } as const;
    expect(JSON.parse(utf8Decode(encodeEntry(entry)))).toMatchObject({ format });
    expect(decodeEntry(encodeEntry(entry))).toEqual(entry);
  });
});
