const SHELL_SAFE = /^[\w@%+=:,./-]+$/;
/** A quoted part or an escaped character. */
const QUOTED = /'[^']*'|"[^"\\]*(?:\\[^][^"\\]*)*"|\\(?:\r\n|[^])/g;
/** Blanks, a continued line, a comment, or a word. Other white space is part of a word, as in sh. */
const PIECE = new RegExp(
  String.raw`[ \t]+|\\\r?\n|#[^\r\n]*|((?:${QUOTED.source}|[^ \t\r\n'"\\]+)+)`,
  'gy',
);

/** A word of a command. */
export interface ShellWord {
  /** The word as it was typed, with its quotes and backslashes. */
  readonly source: string;
  readonly text: string;
}

/** Quotes text as one POSIX shell word. */
export function shellQuote(text: string): string {
  return SHELL_SAFE.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/**
 * Splits the first command of a text into words as sh does, but expands nothing. `end` is the offset
 * of its line end, of a quote that is not closed, of a last backslash, or of the end of the text.
 */
export function firstCommand(text: string): {
  readonly words: readonly ShellWord[];
  readonly end: number;
} {
  const words: ShellWord[] = [];
  let end = 0;
  for (const [piece, source] of text.matchAll(PIECE)) {
    end += piece.length;
    if (source !== undefined) words.push({ source, text: replaceQuoted(source, (part) => part) });
  }
  return { words, end };
}

/** Splits one command into words. Returns undefined for an unclosed quote or a second command. */
export function shellWords(line: string): readonly string[] | undefined {
  const { words, end } = firstCommand(line);
  return end < line.length ? undefined : words.map(({ text }) => text);
}

/** Replaces each quoted or escaped part of a word. `by` receives the text that the part stands for. */
export function replaceQuoted(source: string, by: (text: string, part: string) => string): string {
  return source.replace(QUOTED, (part) => {
    if (/^\\\r?\n/.test(part)) return '';
    const inside = part.slice(1, part.startsWith('\\') ? undefined : -1);
    return by(part.startsWith('"') ? inside.replace(/\\(?:\n|(["\\$`]))/g, '$1') : inside, part);
  });
}
