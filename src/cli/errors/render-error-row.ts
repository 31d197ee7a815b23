import type { AlertCode, AlertRow } from '../../core/alert-codes.js';
import type { ErrorCode, ErrorRow } from '../../core/errors.js';
import { adviceLines, document } from '../output/lines.js';
import type { Look } from '../output/look.js';
import { renderTable } from '../output/table.js';
import { wrapText } from '../output/text-width.js';
import { nextCommands } from './next-commands.js';

const LABEL = 9;

/** One row of the error table. */
export function renderErrorRow(code: ErrorCode, row: ErrorRow, look: Look): string {
  const retry = row.retryable ? 'safe to retry unchanged' : 'do not retry unchanged';
  return document([
    ...meaning(code, row, look),
    ...labelled('retry', retry, look.width),
    ...labelled('exit', `${row.exit}   gRPC ${row.grpc}`, look.width),
    ...adviceLines(nextCommands(code), look),
  ]);
}

/** One row of the table of alerts and warnings. */
export function renderAlertRow(code: AlertCode, row: AlertRow, look: Look): string {
  const kind = 'alert or warning, not a request failure';
  return document([
    ...meaning(code, row, look),
    ...labelled('kind', kind, look.width),
    ...adviceLines(nextCommands(code), look),
  ]);
}

/** Renders every code and its meaning, one per line. */
export function renderCodes(
  rows: readonly (AlertRow & { readonly code: string })[],
  look: Look,
): string {
  const columns = [
    { title: 'CODE', cell: ({ code }: { readonly code: string }) => code },
    { title: 'MEANS', cell: ({ means }: AlertRow) => means },
  ];
  return document(renderTable(columns, rows, look));
}

function meaning(code: string, row: AlertRow, look: Look): readonly string[] {
  return [
    look.paint('bold', code),
    ...labelled('means', row.means, look.width),
    ...labelled('next', row.next, look.width),
  ];
}

function labelled(name: string, text: string, width: number): readonly string[] {
  const lines = wrapText(text, width - LABEL - 2);
  return lines.map((line, i) => `  ${(i === 0 ? name : '').padEnd(LABEL)}${line}`);
}
