/** Formats a count with its noun: `1 slot`, `2 slots`. */
export function countOf(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Lowers the capital that starts a sentence, to quote it inside another. Acronyms are unchanged. */
export function midSentence(text: string): string {
  return text.replace(/^[A-Z](?=[a-z]* )/, (capital) => capital.toLowerCase());
}

interface Listing {
  /** The default is 8. */
  readonly max?: number;
  /** The default is a space. */
  readonly separator?: string;
}

/** Lists the first few names or phrases, and counts the rest: `a b and 290 more`. */
export function namesText(
  names: readonly string[],
  { max = 8, separator = ' ' }: Listing = {},
): string {
  const listed = names.slice(0, max).join(separator);
  return names.length > max ? `${listed} and ${names.length - max} more` : listed;
}

/** Hides the user and password of a URL. */
export function withoutCredentials(text: string): string {
  return text.replace(/:\/+[^/]*:.*@/, '://***@');
}

/** Drops the label of `label: text`, such as an epoch. */
export function withoutLabel(text: string): string {
  return text.replace(/^[^:]*: /, '');
}
