import {
  ENTRY_ACTION,
  type AuditRecord,
  type AuditSettingView,
} from '../../core/security/audit-views.js';
import { inertLine } from '../../stdx/inert-text.js';
import type { EventLine } from '../cluster/render-events.js';

/** Shows a record as an event: `ok  namespace.drop carts (by ana from 10.0.0.7:51234)`. */
export function auditLine(record: AuditRecord): EventLine {
  const { action, target, key, outcome, code, count, user, address, router } = record;
  const through = router === undefined ? '' : ` through router ${router}`;
  const words = [
    action.startsWith(ENTRY_ACTION) ? `epoch ${record.epoch}:` : action,
    target,
    key?.startsWith('text:') === true ? JSON.stringify(key.slice('text:'.length)) : key,
    outcome === 'refused' ? undefined : code,
    count === undefined ? undefined : `x${count}`,
    address && `(${user === undefined ? '' : `by ${user} `}from ${address}${through})`,
  ];
  return {
    atMs: Date.parse(record.time),
    node: record.node,
    kind: inertLine(outcome),
    severity: outcome === 'ok' ? 'info' : 'warn',
    message: inertLine(words.filter((word) => word !== undefined).join(' ')),
  };
}

/** Says what the audit log records. */
export function auditSettingLines({ data, keys }: AuditSettingView): readonly string[] {
  const which = data === 'all' ? 'reads and writes' : data;
  return [
    'changes and refusals  always recorded',
    `data operations       ${inertLine(data === 'off' ? 'not recorded' : `${which} recorded`)}`,
    `keys                  ${inertLine(keys)}`,
  ];
}
