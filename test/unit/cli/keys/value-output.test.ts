import { describe, expect, it } from 'vitest';
import { frameValues, printableValue } from '../../../../src/cli/keys/value-output.js';
import type { ReadResult } from '../../../../src/client/client.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';

const read = (key: string, value: Uint8Array | undefined) => ({
  key: utf8Encode(key),
  result: {
    kind: 'read',
    found: value !== undefined,
    value,
    version: undefined,
    expiresAtMs: undefined,
    coordinator: 'n1',
    tookMs: 1,
    trace: undefined,
  } satisfies ReadResult,
});

const pipe = { raw: false, hex: false, onTerminal: false, given: [] };
const terminal = { ...pipe, onTerminal: true };
const binary = Uint8Array.from([0xff, 0x00, 0x0a]);

describe('a value on standard output', () => {
  it('is its bytes and nothing else in a pipe', () => {
    expect(printableValue(read('k', binary), pipe)).toEqual(binary);
    expect(printableValue(read('k', undefined), pipe)).toHaveLength(0);
  });

  it('ends with a newline on a terminal, unless --raw is set', () => {
    const text = read('k', utf8Encode('v'));

    expect(utf8Decode(printableValue(text, terminal))).toBe('v\n');
    expect(utf8Decode(printableValue(text, { ...terminal, raw: true }))).toBe('v');
  });

  it('needs --raw or --hex on a terminal if it is binary', () => {
    expect(() => printableValue(read('k', binary), terminal)).toThrow(
      expect.objectContaining({
        code: 'KV_USAGE',
        hints: ['kv get k --hex'],
      }),
    );
    expect(() => printableValue(read('-k', binary), { ...terminal, given: ['-n orders'] })).toThrow(
      expect.objectContaining({
        hints: expect.arrayContaining(['kv get -n orders --hex -- -k']) as string[],
      }),
    );
    expect(printableValue(read('k', binary), { ...terminal, raw: true })).toEqual(binary);
    expect(utf8Decode(printableValue(read('k', binary), { ...terminal, hex: true }))).toBe(
      'ff000a\n',
    );
  });

  it('counts as binary if it contains escape sequences', () => {
    expect(() => printableValue(read('k', utf8Encode('\u001B[2J')), terminal)).toThrow('binary');
    expect(utf8Decode(printableValue(read('k', utf8Encode('a\tb\r\nü')), terminal))).toBe(
      'a\tb\r\nü\n',
    );
  });
});

describe('hidden characters', () => {
  it('are escaped on a terminal, and only there', () => {
    const text = read('k', utf8Encode('a\rb\u202ec\u2066\u200b\u2028 👩‍💻\r'));
    expect(utf8Decode(printableValue(text, terminal))).toBe(
      'a\\u000db\\u202ec\\u2066\\u200b\\u2028 👩‍💻\\u000d\n',
    );
    expect(printableValue(text, pipe)).toEqual(text.result.value);
    expect(printableValue(text, { ...terminal, raw: true })).toEqual(text.result.value);
  });

  it('do not reach a terminal through the key of one of several values', () => {
    const reads = [read('\u001bc', utf8Encode('\r'))];
    expect(utf8Decode(frameValues(reads, { ...terminal, encoding: 'utf8' }))).toBe(
      '0x1b63\t1\n\\u000d\n',
    );
  });
});

describe('several values on standard output', () => {
  it('are length-prefixed, and missing keys are omitted', () => {
    const reads = [read('a', utf8Encode('x\ny')), read('gone', undefined), read('b', binary)];
    const framed = frameValues(reads, { ...pipe, encoding: 'utf8' });

    expect([...framed]).toEqual([...utf8Encode('a\t3\nx\ny\nb\t3\n'), ...binary, 10]);
  });

  it('use the encoded length and the requested key encoding', () => {
    const framed = frameValues([read('a', binary)], { ...pipe, hex: true, encoding: 'hex' });

    expect(utf8Decode(framed)).toBe('61\t6\nff000a\n');
  });
});
