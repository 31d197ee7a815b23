import type { Sibling } from '../../core/operations.js';
import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { inertLine } from '../../stdx/inert-text.js';
import { formatSize } from '../../stdx/size.js';

/** Characters of text, or bytes of binary, that are shown of one key. */
const SHOWN = 16_384;
const ROW_BYTES = 16;

/** Formats a key's values as text or as a hex dump. Nothing in the lines can act on a terminal. */
export function valueLines(values: readonly Pick<Sibling, 'value'>[]): readonly string[] {
  if (values.length === 0) return ['(deleted or expired)'];
  const max = Math.ceil(SHOWN / values.length);
  return values.flatMap(({ value }, at) => {
    const text = value.includes(0) ? undefined : utf8DecodeStrict(value);
    const lines = text?.slice(0, max).split('\n').map(inertLine) ?? dump(value.subarray(0, max));
    return [
      ...(values.length > 1 ? [`(sibling ${at + 1} of ${values.length})`] : []),
      ...(value.length === 0 ? ['(empty)'] : lines),
      ...((text ?? value).length > max ? [`(only the start of ${formatSize(value.length)})`] : []),
    ];
  });
}

function dump(bytes: Uint8Array): readonly string[] {
  return Array.from({ length: Math.ceil(bytes.length / ROW_BYTES) }, (_, row) => {
    const part = bytes.subarray(row * ROW_BYTES, (row + 1) * ROW_BYTES);
    const hex = part.toHex().replace(/.{4}/g, '$& ').padEnd(40);
    const text = String.fromCharCode(...part).replace(/[^ -~]/g, '.');
    return `${(row * ROW_BYTES).toString(16).padStart(4, '0')}  ${hex} ${text}`;
  });
}
