import { FieldReader, FieldWriter, MalformedFields } from '../../core/fields.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { errorReply, type Reply } from '../reply.js';
import { SCRIPT_LIMITS } from './script-limits.js';

const INT64_END = 2 ** 63;
const DOUBLE = new DataView(new ArrayBuffer(8));

/**
 * Decodes a script's result. Each value is its RESP3 type character, then a double, bytes with
 * their length, or a count and the items. All are big-endian. @throws MalformedFields
 */
export function decodeScriptReply(bytes: Uint8Array): Reply {
  return readReply(new FieldReader(bytes), 0);
}

/** Encodes an error as a script's result. */
export function encodeScriptError(text: string): Uint8Array {
  return new FieldWriter()
    .u8('-'.charCodeAt(0))
    .bytes(utf8Encode(errorReply(text).text))
    .copy();
}

/** Writes a Lua number as Redis does: with the fewest digits that keep its value. */
export function numberText(number: number): string {
  if (Number.isNaN(number)) return 'nan';
  if (!Number.isFinite(number)) return number > 0 ? 'inf' : '-inf';
  if (Number.isInteger(number) && Math.abs(number) < INT64_END) return `${BigInt(number)}`;
  const scientific = number.toExponential();
  const [mantissa = '', power] = scientific.split('e');
  const digits = mantissa.replace(/\D/g, '');
  const exponent = Number(power);
  const zeros = exponent + 1 - digits.length;
  if (zeros >= 0) return zeros < 8 ? mantissa.replace('.', '') + '0'.repeat(zeros) : scientific;
  return zeros > -7 || Math.abs(exponent) < 4 ? `${number}` : scientific;
}

function readReply(fields: FieldReader, depth: number): Reply {
  if (depth > SCRIPT_LIMITS.replyDepth) throw new MalformedFields('too many levels');
  const type = String.fromCharCode(fields.u8());
  switch (type) {
    case '_':
      return null;
    case ':':
      return integerOf(readDouble(fields));
    case '$':
      return fields.bytes();
    case '+':
      return { kind: 'status', text: utf8Decode(fields.bytes()) };
    case '-':
      // An error that a script returns is its data, and stays whole.
      return { kind: 'error', text: utf8Decode(fields.bytes()) };
    case '#':
      return { kind: 'boolean', value: fields.u8() !== 0 };
    case ',':
      return { kind: 'double', text: numberText(readDouble(fields)) };
    case '(':
      return { kind: 'big-number', text: utf8Decode(fields.bytes()) };
    case '=':
      return {
        kind: 'verbatim',
        format: utf8Decode(fields.bytes()),
        text: utf8Decode(fields.bytes()),
      };
    case '*':
      return readItems(fields, depth);
    case '%':
    case '~':
      return { kind: type === '%' ? 'map' : 'set', items: readItems(fields, depth) };
    default:
      throw new MalformedFields('an unknown type');
  }
}

function readItems(fields: FieldReader, depth: number): readonly Reply[] {
  const items: Reply[] = [];
  for (let left = fields.u32(); left > 0; left--) items.push(readReply(fields, depth + 1));
  return items;
}

function readDouble(fields: FieldReader): number {
  DOUBLE.setUint32(0, fields.u32());
  DOUBLE.setUint32(4, fields.u32());
  return DOUBLE.getFloat64(0);
}

/** Drops the fraction. What does not fit 64 bits becomes the lowest integer, as in Redis on x86. */
function integerOf(number: number): number | bigint {
  const whole = Math.abs(number) < INT64_END ? Math.trunc(number) : -INT64_END;
  // Adding 0 turns -0 into 0.
  return Number.isSafeInteger(whole) ? whole + 0 : BigInt(whole);
}
