import { byteText } from '../../../stdx/byte-text.js';
import { utf8Encode } from '../../../stdx/bytes.js';

/** A number in units of 10^-40. Redis accepts an infinite operand, but no infinite sum. */
export type Decimal = bigint | 'infinite';

const PLACES = 40;
const PRINTED_PLACES = 17;
/** The limits of Redis, which come from the `long double` of x86. */
const TEXT_BYTES_MAX = 5 * 1024 - 1;
const EXPONENT = { decimalMin: -4950, decimalMax: 4933, binaryMin: -16_444, binaryMax: 16_384 };
const ONE = tenTo(PLACES);
const END = ONE << BigInt(EXPONENT.binaryMax);

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/;
const HEXADECIMAL = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/;

/** Parses what C's `strtold` does, except NaN and leading spaces. */
export function decimalOf(arg: Uint8Array): Decimal | undefined {
  const text = arg.length > TEXT_BYTES_MAX ? '' : byteText(arg).toLowerCase();
  if (/^[+-]?inf(?:inity)?$/.test(text)) return 'infinite';
  const hexadecimal = HEXADECIMAL.exec(text);
  const match = hexadecimal ?? DECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', exponent = '0'] = match;
  const digits = (whole + fraction).replace(/^0+/, '');
  if (digits === '') return 0n;
  const size =
    hexadecimal === null
      ? fromDecimal(digits, Number(exponent) - fraction.length)
      : fromBinary(BigInt(`0x${digits}`), Number(exponent) - 4 * fraction.length);
  if (size === undefined || size >= END) return undefined;
  return sign === '-' ? -size : size;
}

/** Returns the sum as text, rounded to 17 places, or undefined if it is not finite. */
export function decimalSum(a: Decimal, b: Decimal): Uint8Array | undefined {
  if (a === 'infinite' || b === 'infinite') return undefined;
  const sum = a + b;
  const size = sum < 0n ? -sum : sum;
  if (size >= END) return undefined;
  const unit = tenTo(PLACES - PRINTED_PLACES);
  const rounded = (size + unit / 2n) / unit;
  const digits = `${rounded}`.padStart(PRINTED_PLACES + 1, '0');
  const fraction = digits.slice(-PRINTED_PLACES).replace(/0+$/, '');
  const whole = (sum < 0n && rounded > 0n ? '-' : '') + digits.slice(0, -PRINTED_PLACES);
  return utf8Encode(fraction === '' ? whole : `${whole}.${fraction}`);
}

function fromDecimal(digits: string, exponent: number): bigint | undefined {
  const magnitude = digits.length + exponent;
  if (magnitude < EXPONENT.decimalMin || magnitude > EXPONENT.decimalMax) return undefined;
  const length = magnitude + PLACES;
  return length <= 0 ? 0n : BigInt(digits.slice(0, length).padEnd(length, '0'));
}

function fromBinary(digits: bigint, exponent: number): bigint | undefined {
  const magnitude = digits.toString(2).length + exponent;
  if (magnitude < EXPONENT.binaryMin || magnitude > EXPONENT.binaryMax) return undefined;
  return (digits * ONE) << BigInt(exponent);
}

function tenTo(exponent: number): bigint {
  return BigInt('1'.padEnd(exponent + 1, '0'));
}
