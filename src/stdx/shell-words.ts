const SHELL_SAFE = /^[\w@%+=:,./-]+$/;
/** A quoted part, an escaped character, white space, or plain text. */
const PART = /'([^']*)'|"((?:[^"\\]|\\[^])*)"|\\([^])|(\s+)|([^\s'"\\]+)/gy;

/** Quotes text as one POSIX shell word. */
export function shellQuote(text: string): string {
  return SHELL_SAFE.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** Splits a line into words as sh does, but expands nothing. Returns undefined for an unclosed quote. */
export function shellWords(line: string): readonly string[] | undefined {
  const words: string[] = [];
  let word: string | undefined;
  let end = 0;
  for (const [part, single, double, escaped, space, plain] of line.matchAll(PART)) {
    end += part.length;
    if (space === undefined) {
      const quoted = single ?? double?.replace(/\\(["\\$`])/g, '$1');
      word = (word ?? '') + (quoted ?? escaped ?? plain ?? '');
    } else if (word !== undefined) {
      words.push(word);
      word = undefined;
    }
  }
  if (end < line.length) return undefined;
  return word === undefined ? words : [...words, word];
}
