import { FieldReader, FileDamage, PAUSE, readU32le, type FileCheck } from './file-check.js';

/** Maximum expansion ratio: a 3-byte Snappy element produces at most 64 bytes. */
const MAX_RATIO = 22;
/** Bytes to produce before yielding to the event loop. */
const BYTES_AT_ONCE = 128 * 1024;
/** Up to this length, a loop is faster than a call. */
const LOOP_BYTES = 64;

interface Progress {
  readonly input: Uint8Array;
  readonly output: Uint8Array;
  from: number;
  to: number;
}

/**
 * Decompresses a Snappy-compressed LevelDB block into the array that `allocate` returns.
 * @throws FileDamage
 */
export function uncompress(
  input: Uint8Array,
  allocate: (length: number) => Uint8Array,
): Uint8Array {
  const progress = begin(input, allocate);
  decode(progress, Infinity);
  return finish(progress);
}

/** Like `uncompress`, in steps, for a block that may be large. @throws FileDamage */
export function* uncompressed(input: Uint8Array): FileCheck<Uint8Array> {
  const progress = begin(input, (length) => new Uint8Array(length));
  for (;;) {
    decode(progress, progress.to + BYTES_AT_ONCE);
    if (progress.from >= input.length) return finish(progress);
    yield PAUSE;
  }
}

function begin(input: Uint8Array, allocate: (length: number) => Uint8Array): Progress {
  const fields = new FieldReader(input);
  const length = fields.varint();
  if (length > input.length * MAX_RATIO) throw broken();
  return { input, output: allocate(length), from: fields.position, to: 0 };
}

function finish({ input, output, from, to }: Progress): Uint8Array {
  if (from !== input.length || to !== output.length) throw broken();
  return output;
}

/** Decodes elements until the input ends or the output reaches `until`. */
function decode(progress: Progress, until: number): void {
  const { input, output } = progress;
  const limit = Math.min(until, output.length + 1);
  let { from, to } = progress;
  while (from < input.length && to < limit) {
    const tag = input[from++]!;
    const kind = tag & 3;
    let size = (tag >>> 2) + 1;
    if (kind === 0) {
      // The bytes after the tag hold the length of a long literal.
      const extra = size - 60;
      if (extra > 0) {
        size = (readU32le(input, from) % 256 ** extra) + 1;
        from += extra;
      }
      if (from + size > input.length || to + size > output.length) throw broken();
      if (size > LOOP_BYTES) output.set(input.subarray(from, from + size), to);
      else for (let i = 0; i < size; i++) output[to + i] = input[from + i]!;
      from += size;
      to += size;
      continue;
    }
    let back: number;
    if (kind === 1) {
      size = ((tag >>> 2) & 7) + 4;
      back = ((tag >>> 5) << 8) | input[from]!;
    } else back = kind === 2 ? input[from]! | (input[from + 1]! << 8) : readU32le(input, from);
    from += kind === 3 ? 4 : kind;
    if (back === 0 || back > to || to + size > output.length) throw broken();
    // A copy may overlap its own output, which repeats the pattern.
    for (const end = to + size; to < end; to++) output[to] = output[to - back]!;
  }
  progress.from = from;
  progress.to = to;
}

function broken(): FileDamage {
  return new FileDamage('has a block that cannot be decompressed');
}
