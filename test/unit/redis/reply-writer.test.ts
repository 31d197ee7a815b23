import { describe, expect, it } from 'vitest';
import { ReplyWriter, type Protocol } from '../../../src/redis/reply-writer.js';
import { errorReply, OK, type Reply } from '../../../src/redis/reply.js';
import { bytesOf, textOf } from '../../support/redis/resp.js';

function pieces(replies: readonly Reply[], protocol: Protocol): string[] {
  const writer = new ReplyWriter();
  for (const reply of replies) writer.add(reply, protocol);
  const { sizeBytes } = writer;
  const taken: string[] = [];
  for (let piece = writer.take(); piece; piece = writer.take()) taken.push(textOf(piece));
  expect([taken.join('').length, writer.sizeBytes]).toEqual([sizeBytes, 0]);
  return taken;
}

describe('ReplyWriter', () => {
  it.each<[Reply, string, string?]>([
    [OK, '+OK\r\n'],
    [[-1, 2n ** 63n - 1n, bytesOf('')], '*3\r\n:-1\r\n:9223372036854775807\r\n$0\r\n\r\n'],
    [null, '$-1\r\n', '_\r\n'],
    [{ kind: 'null-array' }, '*-1\r\n', '_\r\n'],
    [{ kind: 'map', items: [1, 2] }, '*2\r\n:1\r\n:2\r\n', '%1\r\n:1\r\n:2\r\n'],
    [{ kind: 'verbatim', text: 'a' }, '$1\r\na\r\n', '=5\r\ntxt:a\r\n'],
    [errorReply('ERR é\r\n+OK'), '-ERR \xc3\xa9  +OK\r\n'],
  ])('encodes %o', (reply, resp2, resp3 = resp2) => {
    expect([pieces([reply], 2), pieces([reply], 3)]).toEqual([[resp2], [resp3]]);
  });

  it('keeps the order of small and large values, in pieces of bounded size', () => {
    const values = [1, 600_000, 0, ...Array.from({ length: 40 }, () => 16_000), 20_000].map(
      (length, i) => String(i % 10).repeat(length),
    );
    const taken = pieces(values.map(bytesOf), 2);
    expect(taken.join('') === values.map((one) => `$${one.length}\r\n${one}\r\n`).join('')).toBe(
      true,
    );
    expect(Math.max(...taken.map(({ length }) => length))).toBe(256 * 1024);
  });
});
