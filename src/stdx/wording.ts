/** Formats a count with its noun: `1 slot`, `2 slots`. */
export function countOf(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Lowers the capital that starts a sentence, to quote it inside another. Acronyms are unchanged. */
export function midSentence(text: string): string {
  return text.replace(/^[A-Z](?=[a-z]* )/, (capital) => capital.toLowerCase());
}
