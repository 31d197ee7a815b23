const FEW = 10;

/** Formats a count with its noun: `1 slot`, `2 slots`. */
export function countOf(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Joins the first ten items, and counts the rest: `a, b and 290 more`. */
export function firstFew(items: readonly string[], separator = ', '): string {
  const rest = items.length - FEW;
  return `${items.slice(0, FEW).join(separator)}${rest > 0 ? ` and ${rest} more` : ''}`;
}

/** Lowers the capital that starts a sentence, to quote it inside another. Acronyms are unchanged. */
export function midSentence(text: string): string {
  return text.replace(/^[A-Z](?=[a-z]* )/, (capital) => capital.toLowerCase());
}

const NAMES_LISTED = 8;

/** Lists names with spaces between them, and counts those beyond the first few. */
export function namesText(names: readonly string[], most = NAMES_LISTED): string {
  const listed = names.slice(0, most).join(' ');
  return names.length > most ? `${listed} and ${names.length - most} more` : listed;
}
