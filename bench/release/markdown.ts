import { processorOf, type Run } from './results.js';

export const NOT_MEASURED = 'Not measured yet';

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

export function listOf(items: readonly string[]): string {
  return new Intl.ListFormat('en-GB').format(new Set(items));
}

export function buildOf(run: Run): string {
  return `kv ${run.release} on ${processorOf(run)}`;
}

/** Names the versions and the processors of a table that sums up other tables. */
export function builds(runs: readonly Run[]): string {
  return `Measured with ${listOf(runs.map(buildOf))}.`;
}

/** Names the version, the processor and the command of each run. */
export function source(...runs: readonly Run[]): string {
  const all = [...new Set(runs)];
  const groups = [...new Set(all.map(buildOf))].map((build) => {
    const commands = all
      .filter((run) => buildOf(run) === build)
      .map(({ command }) => `\`${command}\``);
    if (commands.length === 1) return `Measured with ${build}: ${commands.join()}.`;
    return paragraphs(`Measured with ${build}:`, commands.map((one) => `- ${one}`).join('\n'));
  });
  return paragraphs(...groups);
}

/** Also names the versions of the other stores. */
export function sourceBesidePeers(run: Run): string {
  return `The run used ${listOf(run.versions)}.\n${source(run)}`;
}

/** Says how many operations failed, given their counts. */
export function failures(fields: readonly unknown[]): string {
  const failed = fields.reduce<number>((sum, field) => sum + number(field), 0);
  return failed === 0 ? 'No operation failed.' : `**${count(failed)} of the operations failed.**`;
}
