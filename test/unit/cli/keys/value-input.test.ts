import { closeSync, openSync, readSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  readValue as readAndTell,
  type Input,
  type ValueSource,
} from '../../../../src/cli/keys/value-input.js';
import { LIMITS } from '../../../../src/core/limits.js';

let folder: string;
let file: string;
const fds: number[] = [];

/** Standard input that yields `chunks` and has a file descriptor for `path`. */
function input(path: string, ...chunks: readonly Uint8Array[]): Input {
  const fd = openSync(path, 'r');
  fds.push(fd);
  return { fd, open: () => Readable.from(chunks) };
}

/** Standard input inside a shell loop that has already read part of the file. */
function partlyRead(...chunks: readonly Uint8Array[]): Input {
  const stdin = input(file, ...chunks);
  readSync(stdin.fd, new Uint8Array(1));
  return stdin;
}

/** The notes printed during the current test. */
let messages: string[] = [];

function readValue(source: ValueSource, stdin: Input): Promise<Uint8Array> {
  return readAndTell(source, stdin, async (line) => {
    messages.push(line);
  });
}

beforeEach(() => {
  messages = [];
});

const failure = (code: string, message: string): object =>
  expect.objectContaining({ code, message: expect.stringContaining(message) as string }) as object;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kv-value-'));
  file = join(folder, 'value');
  await writeFile(file, Uint8Array.from([255, 0, 10]));
});

afterAll(async () => {
  for (const fd of fds) closeSync(fd);
  await rm(folder, { recursive: true });
});

describe('the value of put', () => {
  it('is the argument, even an empty one', async () => {
    const stdin = input('/dev/null');

    expect(await readValue({ argument: 'v', file: undefined }, stdin)).toEqual(
      Uint8Array.from([118]),
    );
    expect(await readValue({ argument: '', file: undefined }, stdin)).toHaveLength(0);
  });

  it('is the bytes of a file', async () => {
    const value = await readValue({ argument: undefined, file }, input('/dev/null'));

    expect([...value]).toEqual([255, 0, 10]);
  });

  it('is the literal text of --value, even -', async () => {
    const stdin = input('/dev/null');
    const literal = async (text: string): Promise<string> =>
      Buffer.from(
        await readValue({ argument: undefined, literal: text, file: undefined }, stdin),
      ).toString();

    expect([await literal('-'), await literal(''), await literal('-5')]).toEqual(['-', '', '-5']);
    expect(messages).toEqual([]);
  });

  it('from standard input prints a note with its length and how to store a literal -', async () => {
    await readValue({ argument: '-', file: undefined }, input(file, Uint8Array.from([1, 2])));

    expect(messages).toEqual([
      'value: 2 bytes from standard input; to store a literal -, use --value=-',
    ]);
  });

  it('from partly read standard input prints a note about shell loops', async () => {
    await readValue({ argument: '-', file: undefined }, partlyRead(Uint8Array.from([1])));

    expect(messages).toEqual([
      expect.stringMatching(/^value: the last 1 byte of .*shell loop.*--value=-/),
    ]);
  });

  it('must not be omitted in a shell loop that reads the same file', async () => {
    let opened = false;
    const { fd } = partlyRead();
    const stdin = {
      fd,
      open: () => {
        opened = true;
        return Readable.from([]);
      },
    };

    await expect(readValue({ argument: undefined, file: undefined }, stdin)).rejects.toEqual(
      failure('KV_USAGE', 'as in a shell loop; use --value="$VALUE"'),
    );
    // Outside Linux, finding the file position requires reading the rest of the file.
    expect(opened).toBe(process.platform !== 'linux');
  });

  it('is the exact bytes of any standard input when it is -', async () => {
    const stdin = input('/dev/null', Uint8Array.from([255]), Uint8Array.from([10, 13]));

    expect([...(await readValue({ argument: '-', file: undefined }, stdin))]).toEqual([
      255, 10, 13,
    ]);
  });

  it('defaults to standard input if that is a file', async () => {
    const stdin = input(file, Uint8Array.from([1, 2, 3]));

    expect([...(await readValue({ argument: undefined, file: undefined }, stdin))]).toEqual([
      1, 2, 3,
    ]);
    expect(messages).toEqual(['value: 3 bytes from standard input, because no VALUE was given']);
  });

  it('is reported missing, with a pointer to help, if standard input is /dev/null', async () => {
    await expect(
      readValue({ argument: undefined, file: undefined }, input('/dev/null')),
    ).rejects.toMatchObject({
      code: 'KV_USAGE',
      hints: ['kv help put'],
    });
  });

  it('is reported missing if standard input is closed', async () => {
    const fd = openSync('/dev/null', 'r');
    closeSync(fd);
    const stdin = { fd, open: () => Readable.from([]) };

    await expect(readValue({ argument: undefined, file: undefined }, stdin)).rejects.toEqual(
      failure('KV_USAGE', 'no VALUE was given'),
    );
  });

  it('is rejected if the argument was not valid UTF-8', async () => {
    await expect(
      readValue({ argument: 'a\uFFFD', file: undefined }, input('/dev/null')),
    ).rejects.toEqual(failure('KV_USAGE', '--file'));
  });

  it('must have only one source', async () => {
    await expect(readValue({ argument: 'v', file }, input('/dev/null'))).rejects.toEqual(
      failure('KV_USAGE', 'only one of VALUE, --value and --file'),
    );
  });

  it('is read only up to the hard size limit', async () => {
    const chunk = new Uint8Array(1024 * 1024);
    let read = 0;
    const endless = Readable.from(
      (function* () {
        for (;;) {
          read += chunk.length;
          yield chunk;
        }
      })(),
    );

    await expect(
      readValue({ argument: '-', file: undefined }, { fd: 0, open: () => endless }),
    ).rejects.toEqual(failure('KV_VALUE_TOO_LARGE', 'larger than 16 MiB'));
    expect(read).toBeLessThan(2 * LIMITS.valueBytesHard);
  });

  it.each([
    ['a missing file', () => join(folder, 'none'), 'no such file'],
    ['a directory', () => folder, 'it is a directory'],
  ])('cannot be read from %s', async (_what, path, why) => {
    await expect(
      readValue({ argument: undefined, file: path() }, input('/dev/null')),
    ).rejects.toEqual(failure('KV_USAGE', why));
  });
});
