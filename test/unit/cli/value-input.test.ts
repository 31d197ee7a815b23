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
} from '../../../src/cli/value-input.js';
import { LIMITS } from '../../../src/core/limits.js';

let folder: string;
let file: string;
const fds: number[] = [];

/** Standard input that holds these bytes, with the descriptor of a path. */
function input(path: string, ...chunks: readonly Uint8Array[]): Input {
  const fd = openSync(path, 'r');
  fds.push(fd);
  return { fd, open: () => Readable.from(chunks) };
}

/** Standard input as it is in a loop that has read the first line of a file. */
function partlyRead(...chunks: readonly Uint8Array[]): Input {
  const stdin = input(file, ...chunks);
  readSync(stdin.fd, new Uint8Array(1));
  return stdin;
}

/** What the user was told, in this test. */
let told: string[] = [];

function readValue(source: ValueSource, stdin: Input): Promise<Uint8Array> {
  return readAndTell(source, stdin, async (line) => {
    told.push(line);
  });
}

beforeEach(() => {
  told = [];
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

  it('is what --value says, even -', async () => {
    const stdin = input('/dev/null');
    const literal = async (text: string): Promise<string> =>
      Buffer.from(
        await readValue({ argument: undefined, literal: text, file: undefined }, stdin),
      ).toString();

    expect([await literal('-'), await literal(''), await literal('-5')]).toEqual(['-', '', '-5']);
    expect(told).toEqual([]);
  });

  it('is announced with its length and the way to store a literal - when it is standard input', async () => {
    await readValue({ argument: '-', file: undefined }, input(file, Uint8Array.from([1, 2])));

    expect(told).toEqual([
      'value: 2 bytes from standard input; to store a literal -, use --value=-',
    ]);
  });

  it('is announced as the rest of a list when a shell loop has read a part of standard input', async () => {
    await readValue({ argument: '-', file: undefined }, partlyRead(Uint8Array.from([1])));

    expect(told).toEqual([
      expect.stringMatching(/^value: the last 1 byte of .*shell loop.*--value=-/),
    ]);
  });

  it('is missed when it is left out in a shell loop that reads the same file', async () => {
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
    // Where the position is not known, what is left of the file is read to find it out.
    expect(opened).toBe(process.platform !== 'linux');
  });

  it('is standard input byte for byte when it is -, whatever is behind it', async () => {
    const stdin = input('/dev/null', Uint8Array.from([255]), Uint8Array.from([10, 13]));

    expect([...(await readValue({ argument: '-', file: undefined }, stdin))]).toEqual([
      255, 10, 13,
    ]);
  });

  it('is standard input when it is left out and that is a file', async () => {
    const stdin = input(file, Uint8Array.from([1, 2, 3]));

    expect([...(await readValue({ argument: undefined, file: undefined }, stdin))]).toEqual([
      1, 2, 3,
    ]);
    expect(told).toEqual(['value: 3 bytes from standard input, as no VALUE was given']);
  });

  it('is missed, with the help to read, when standard input is /dev/null', async () => {
    await expect(
      readValue({ argument: undefined, file: undefined }, input('/dev/null')),
    ).rejects.toMatchObject({
      code: 'KV_USAGE',
      hints: ['kv help put'],
    });
  });

  it('is missed when standard input is closed', async () => {
    const fd = openSync('/dev/null', 'r');
    closeSync(fd);
    const stdin = { fd, open: () => Readable.from([]) };

    await expect(readValue({ argument: undefined, file: undefined }, stdin)).rejects.toEqual(
      failure('KV_USAGE', 'no VALUE is given'),
    );
  });

  it('is not taken from an argument that lost bytes', async () => {
    await expect(
      readValue({ argument: 'a\uFFFD', file: undefined }, input('/dev/null')),
    ).rejects.toEqual(failure('KV_USAGE', '--file'));
  });

  it('comes from one place only', async () => {
    await expect(readValue({ argument: 'v', file }, input('/dev/null'))).rejects.toEqual(
      failure('KV_USAGE', 'only one of VALUE, --value and --file'),
    );
  });

  it('is read no further than any cluster would take', async () => {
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
    ).rejects.toEqual(failure('KV_VALUE_TOO_LARGE', 'more than 16 MiB'));
    expect(read).toBeLessThan(2 * LIMITS.valueBytesHard);
  });

  it.each([
    ['a file that is not there', () => join(folder, 'none'), 'there is none'],
    ['a directory', () => folder, 'it is a directory'],
  ])('cannot be read from %s', async (_what, path, why) => {
    await expect(
      readValue({ argument: undefined, file: path() }, input('/dev/null')),
    ).rejects.toEqual(failure('KV_USAGE', why));
  });
});
