/**
 * Joins the lines of each paragraph so that the text can be rewrapped. Blank lines separate
 * paragraphs.
 */
export function paragraphs(text: string): string {
  return text.replace(/(?<!\n)\n(?!\n)/g, ' ');
}
