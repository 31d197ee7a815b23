import type { Run } from './results.js';

/** Reads a field of a report, so that a renamed field fails instead of reaching a page. */
export function text(field: unknown): string {
  if (typeof field === 'string' || typeof field === 'number') return String(field);
  throw new Error('a report lacks a field');
}

/** Reads the number with which a field starts. */
export function number(field: unknown): number {
  const value = parseFloat(text(field));
  if (Number.isFinite(value)) return value;
  throw new Error(`"${text(field)}" is not a number`);
}

export function count(field: unknown): string {
  return Math.round(number(field)).toLocaleString('en');
}

/** Keeps one decimal below ten, and two where one would round up to the target of 10 ms. */
export function rounded(field: unknown): string {
  const value = number(field);
  return value >= 10 ? count(value) : value.toFixed(value >= 9.95 ? 2 : 1);
}

export function duration(seconds: number): string {
  if (seconds < 100) return `${rounded(seconds)} seconds`;
  if (seconds < 3_600) return `${rounded(seconds / 60)} minutes`;
  const hours = seconds / 3_600;
  return hours < 72 ? `${rounded(hours)} hours` : `${rounded(hours / 24)} days`;
}

/** Lays a table out as the formatter does. A heading that ends in a colon aligns its column right. */
export function table(headings: string, rows: readonly (readonly string[])[]): string {
  const columns = headings.split(' | ').map((heading, at) => {
    const cells = [heading.replace(/:$/, ''), ...rows.map((row) => row[at] ?? '')];
    const width = Math.max(3, ...cells.map((cell) => cell.length));
    const isRight = heading.endsWith(':');
    const padded = cells.map((cell) => (isRight ? cell.padStart(width) : cell.padEnd(width)));
    return padded.toSpliced(1, 0, (isRight ? ':' : '').padStart(width, '-'));
  });
  return columns[0]!.map((_, at) => `| ${columns.map((all) => all[at]).join(' | ')} |`).join('\n');
}

export function paragraphs(...parts: readonly (string | false)[]): string {
  return parts.filter(Boolean).join('\n\n');
}

export function commandOf({ command }: Run): string {
  return `\`npm run bench -- ${command}\``;
}

export function source(run: Run): string {
  return `These figures are from ${commandOf(run)}.`;
}

/** Says how many operations failed, given their counts. */
export function failures(fields: readonly unknown[]): string {
  const failed = fields.reduce<number>((sum, field) => sum + number(field), 0);
  return failed === 0 ? 'No operation failed.' : `**${count(failed)} of the operations failed.**`;
}
