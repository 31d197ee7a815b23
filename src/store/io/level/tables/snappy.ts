import { FileDamage, PAUSE, VarintReader, type FileCheck } from './file-check.js';

/** Maximum expansion ratio: a 3-byte Snappy element produces at most 64 bytes. */
const MAX_EXPANSION = 22;
/** Elements to decode before yielding to the event loop. */
const ELEMENTS_AT_ONCE = 16_384;

/** Native code decodes this much in about a millisecond. */
const NATIVE_BYTES = 1024 * 1024;

type NativeSnappy = (input: Uint8Array) => Uint8Array;
let native: NativeSnappy | undefined;

/** Installs or removes a faster implementation. It must throw on invalid input. */
export function useNativeSnappy(implementation: NativeSnappy | undefined): void {
  native = implementation;
}

/** Decompresses a Snappy-compressed LevelDB block in one step. @throws FileDamage */
export function uncompress(input: Uint8Array): Uint8Array {
  const steps = uncompressed(input);
  for (;;) {
    const step = steps.next(input);
    if (step.done === true) return step.value;
  }
}

/** Decompresses a block that may be large. @throws FileDamage */
export function* uncompressed(input: Uint8Array): FileCheck<Uint8Array> {
  const fields = new VarintReader(input);
  const length = fields.varint();
  if (length > input.length * MAX_EXPANSION) throw broken();
  if (native === undefined || length > NATIVE_BYTES)
    return yield* decode(input, fields.position, length);
  try {
    const output = native(input);
    // A Buffer's `slice` would share memory instead of copying.
    return new Uint8Array(output.buffer, output.byteOffset, output.length);
  } catch {
    throw broken();
  }
}

function* decode(input: Uint8Array, start: number, length: number): FileCheck<Uint8Array> {
  const output = new Uint8Array(length);
  let from = start;
  let to = 0;
  let elements = 0;
  while (from < input.length) {
    if (++elements % ELEMENTS_AT_ONCE === 0) yield PAUSE;
    const tag = input[from++]!;
    const kind = tag & 3;
    // The bytes after the tag hold a long literal's length or a copy's offset.
    const extra = kind === 0 ? Math.max(0, (tag >>> 2) - 59) : EXTRA_BYTES[kind]!;
    if (from + extra > input.length) throw broken();
    let number = 0;
    for (let i = 0; i < extra; i++) number += input[from + i]! * 256 ** i;
    from += extra;
    if (kind === 0) {
      const size = (extra === 0 ? tag >>> 2 : number) + 1;
      if (from + size > input.length || to + size > length) throw broken();
      output.set(input.subarray(from, from + size), to);
      from += size;
      to += size;
      continue;
    }
    const size = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1;
    const back = kind === 1 ? (tag >>> 5) * 256 + number : number;
    if (back === 0 || back > to || to + size > length) throw broken();
    // A copy may overlap its own output, which repeats the pattern.
    for (const end = to + size; to < end; to++) output[to] = output[to - back]!;
  }
  if (to !== length) throw broken();
  return output;
}

/** Number of offset bytes for each kind of copy. */
const EXTRA_BYTES = [0, 1, 2, 4];

function broken(): FileDamage {
  return new FileDamage('has a block that cannot be decompressed');
}
