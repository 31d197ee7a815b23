import { inertJson } from '../../stdx/inert-text.js';

const REMOVED = '[removed]';

/** The ways in which a message or a setting can hold a key, a value or a secret. */
const PRIVATE = new RegExp(
  [
    // Quoted text. If more quotes follow, or the closing one is missing, all the rest goes too.
    /"(?:[^"\\]|\\[^])*(?:"(?:[^]*"[^]*)?|\\?$)/,
    /(?<!\w)'[^]*/,
    // Bytes that are not text. A range of tokens stays.
    /(?<!\w\.\.)\b0x[0-9a-f]+\b(?!\.\.0x)/,
    // LevelDB appends the raw key.
    /(?<=corrupted key for )[^]+/,
    // A URL's login and query.
    /(?<=:\/\/)\S*(?=@)|\?\S+=\S*/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
);

/** Formats a view without bytes, and without the parts of its texts that may be private. */
export function redactedJson(view: unknown): string {
  function redact(this: Record<string, unknown>, name: string, value: unknown): unknown {
    // `value` is what a Buffer's `toJSON` has made of it.
    if (this[name] instanceof Uint8Array) return REMOVED;
    return typeof value === 'string' ? value.replace(PRIVATE, REMOVED) : value;
  }
  return `${inertJson(JSON.stringify(view, redact, 1))}\n`;
}
