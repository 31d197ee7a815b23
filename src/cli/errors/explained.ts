import { ALERTS, isAlertCode, type AlertCode, type AlertText } from '../../core/alert-codes.js';
import { badUsage, ERRORS, isErrorCode, type ErrorCode, type ErrorRow } from '../../core/errors.js';
import { nearest } from '../../stdx/nearest.js';
import { nextCommands, nextStep } from './next-commands.js';

/** An error or alert code with its documentation. */
export type ExplainedCode =
  | ({ readonly kind: 'error'; readonly code: ErrorCode } & SuggestedCommands & ErrorRow)
  | ({ readonly kind: 'alert'; readonly code: AlertCode } & SuggestedCommands & AlertText);

interface SuggestedCommands {
  /** Suggested commands. */
  readonly commands: readonly string[];
}

/** Every code that `kv` prints: errors, then alerts and warnings. */
export function allCodes(): readonly ExplainedCode[] {
  return [...Object.keys(ERRORS), ...Object.keys(ALERTS)].flatMap((code) => lookUp(code) ?? []);
}

/** Looks up a code, with or without `KV_`. @throws KvError KV_USAGE suggesting the closest code */
export function explained(text: string): ExplainedCode {
  const upper = text.toUpperCase().replaceAll('-', '_');
  const name = upper.startsWith('KV_') ? upper : `KV_${upper}`;
  const found = lookUp(name);
  if (found !== undefined) return found;
  const near = nearest(
    name,
    allCodes().map(({ code }) => code),
  );
  const advice = near === undefined ? '' : ` (did you mean ${near}?)`;
  throw badUsage(`${text} is not an error or alert code${advice}`, {
    hints: [near === undefined ? 'kv explain' : `kv explain ${near}`],
  });
}

function lookUp(code: string): ExplainedCode | undefined {
  if (isErrorCode(code))
    return {
      kind: 'error',
      code,
      ...ERRORS[code],
      next: nextStep({ code }),
      commands: nextCommands(code),
    };
  if (!isAlertCode(code)) return undefined;
  const { means, next } = ALERTS[code];
  return { kind: 'alert', code, means, next, commands: nextCommands(code) };
}
