import { byteText } from '../stdx/byte-text.js';

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };
const SPACE = /[ \t\r\n\v\f]/;
const HEX_ESCAPE = /^\\x[0-9a-fA-F]{2}$/;

/**
 * Splits a line as Redis does: at spaces, with "escapes" in double quotes and 'none' in single
 * quotes. Returns undefined if a quote is not closed.
 */
export function splitInline(bytes: Uint8Array): Uint8Array[] | undefined {
  const line = byteText(bytes);
  const out = new Uint8Array(bytes.length);
  const args: Uint8Array[] = [];
  let written = 0;
  /** Where the current argument starts in `out`. */
  let start: number | undefined;
  let quote = '';
  for (let at = 0; at < line.length; at++) {
    let char = line.charAt(at);
    if (quote === '' && SPACE.test(char)) {
      if (start !== undefined) args.push(out.subarray(start, written));
      start = undefined;
      continue;
    }
    start ??= written;
    if (quote === '' ? char === '"' || char === "'" : char === quote) {
      quote = quote === '' ? char : '';
      continue;
    }
    if (char === '\\' && quote === '"' && HEX_ESCAPE.test(line.slice(at, at + 4))) {
      char = String.fromCharCode(Number.parseInt(line.slice(at + 2, at + 4), 16));
      at += 3;
    } else if (char === '\\' && (quote === '"' || (quote === "'" && line[at + 1] === "'"))) {
      const escaped = line.charAt(++at);
      char = ESCAPES[escaped] ?? escaped;
    }
    out[written++] = char.charCodeAt(0);
  }
  if (start !== undefined) args.push(out.subarray(start, written));
  return quote === '' ? args : undefined;
}
