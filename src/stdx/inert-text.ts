/** Characters that end a line, control a terminal, or hide or reorder text. */
const ACTIVE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The same without those below U+0020, which JSON strings never hold raw. */
const ACTIVE_IN_JSON = /[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Makes untrusted text safe to print on one line, by writing active characters as `\uXXXX`. */
export function inertLine(text: string): string {
  return text.replace(ACTIVE, escaped);
}

/** Escapes the active characters that JSON encoders leave in place. The parsed value is the same. */
export function inertJson(json: string): string {
  return json.replace(ACTIVE_IN_JSON, escaped);
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, i) => character.charCodeAt(i));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, '0')}`).join('');
}
