import type { Reply } from '../reply.js';

/** A value for the engine is its type, a length or count as u32le, and its content. */
const TYPES = { null: 0, integer: 1, bulk: 2, array: 3, status: 4, error: 5, map: 9 } as const;
const HEAD_BYTES = 5;

/** Encodes a count, then each argument with its length, into a buffer of its own. */
export function encodeArgs(args: readonly Uint8Array[]): Buffer {
  const packed = Buffer.allocUnsafeSlow(args.reduce((sum, { length }) => sum + 4 + length, 4));
  let at = packed.writeUInt32LE(args.length);
  for (const arg of args) {
    packed.set(arg, packed.writeUInt32LE(arg.length, at));
    at += 4 + arg.length;
  }
  return packed;
}

/** Encodes the reply of a command for a script that uses this version of RESP. */
export function encodeReply(reply: Reply, protocol: number): Buffer {
  if (reply === null) return encoded('null', 0, []);
  if (reply instanceof Uint8Array) return encoded('bulk', reply.length, [reply]);
  if (typeof reply !== 'object') {
    const integer = Buffer.allocUnsafe(8);
    return encoded('integer', integer.writeBigInt64LE(BigInt(reply)), [integer]);
  }
  if ('text' in reply) {
    const { kind } = reply;
    const text = Buffer.from(reply.text);
    return encoded(kind === 'error' || kind === 'status' ? kind : 'bulk', text.length, [text]);
  }
  if ('kind' in reply && !('items' in reply)) return encoded('null', 0, []);
  const items = ('kind' in reply ? reply.items : reply).map((item) => encodeReply(item, protocol));
  return 'kind' in reply && reply.kind === 'map' && protocol === 3
    ? encoded('map', items.length / 2, items)
    : encoded('array', items.length, items);
}

/** Copies the string that the engine returned. Returns undefined for any other value. */
export function decodeBulk(value: Uint8Array): Buffer | undefined {
  return value[0] === TYPES.bulk ? Buffer.from(value.subarray(HEAD_BYTES)) : undefined;
}

function encoded(type: keyof typeof TYPES, count: number, content: readonly Uint8Array[]): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES);
  head.writeUInt32LE(count, head.writeUInt8(TYPES[type]));
  return Buffer.concat([head, ...content]);
}
