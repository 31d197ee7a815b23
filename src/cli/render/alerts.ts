import type { AlertView } from '../../core/views/status-views.js';
import type { Look } from '../look.js';
import { cleanText } from '../show-key.js';
import { wrapText } from '../text-width.js';

/** What is wrong, worst first. */
export function alertLines(alerts: readonly AlertView[], look: Look): readonly string[] {
  return alerts.flatMap((alert) => oneAlert(alert, look));
}

function oneAlert(alert: AlertView, { width, paint }: Look): readonly string[] {
  const bad = alert.severity === 'bad';
  const subject = alert.node === undefined ? '' : `${alert.node} `;
  const text = wrapText(cleanText(`${subject}${alert.message}`), width - 2);
  const [first, ...rest] = text;
  return [
    `${paint(bad ? 'bad' : 'warn', bad ? 'x' : '!')} ${first ?? ''}`,
    ...rest.map((line) => `  ${line}`),
  ];
}

/** Most commands to suggest for all alerts together, so that a status fits the screen. */
const COMMANDS = 3;

/** The commands most worth trying: the first of each alert, worst first. */
export function alertCommands(
  alerts: readonly AlertView[],
  { advise }: Pick<Look, 'advise'>,
): readonly string[] {
  const firsts = alerts.flatMap(
    ({ hints }) => hints.find((hint) => advise(hint) !== undefined) ?? [],
  );
  return [...new Set(firsts)].slice(0, COMMANDS);
}
