import type { AlertCode, AlertText } from '../../core/alert-codes.js';
import type { ErrorCode, ErrorRow } from '../../core/errors.js';
import { wrapText } from '../../host/text-width.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable } from '../output/table.js';
import { nextCommands } from './next-commands.js';

const LABEL = 9;

/** One row of the error table. */
export function renderErrorRow(code: ErrorCode, row: ErrorRow, options: RenderOptions): string {
  const retry = row.retryable ? 'safe to retry unchanged' : 'do not retry unchanged';
  return document([
    ...meaning(code, row, options),
    ...labelled('retry', retry, options.width),
    ...labelled('exit', `${row.exit}   gRPC ${row.grpc}`, options.width),
    ...adviceLines(nextCommands(code), options),
  ]);
}

/** One row of the table of alerts and warnings. */
export function renderAlertRow(code: AlertCode, row: AlertText, options: RenderOptions): string {
  const kind = 'alert or warning, not a request failure';
  return document([
    ...meaning(code, row, options),
    ...labelled('kind', kind, options.width),
    ...adviceLines(nextCommands(code), options),
  ]);
}

/** Renders every code and its meaning, one per line. */
export function renderCodes(
  rows: readonly (AlertText & { readonly code: string })[],
  options: RenderOptions,
): string {
  const columns = [
    { title: 'CODE', cell: ({ code }: { readonly code: string }) => code },
    { title: 'MEANS', cell: ({ means }: AlertText) => means },
  ];
  return document(renderTable(columns, rows, options));
}

function meaning(code: string, row: AlertText, options: RenderOptions): readonly string[] {
  return [
    options.paint('bold', code),
    ...labelled('means', row.means, options.width),
    ...labelled('next', row.next, options.width),
  ];
}

function labelled(name: string, text: string, width: number): readonly string[] {
  const lines = wrapText(text, width - LABEL - 2);
  return lines.map((line, i) => `  ${(i === 0 ? name : '').padEnd(LABEL)}${line}`);
}
