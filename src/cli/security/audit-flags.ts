import { Flags, type Interfaces } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import { AUDIT_OUTCOMES, type AuditFilter } from '../../core/security/audit-views.js';
import { KEY_ENCODINGS } from '../../host/key-encoding.js';
import { parseKey } from '../keys/keys.js';

const helpGroup = 'AUDIT';

/** The flags of `kv events --audit`. */
export const AUDIT_FLAGS = {
  audit: Flags.boolean({ helpGroup, summary: 'show the audit log instead: changes and refusals' }),
  data: Flags.boolean({ helpGroup, summary: 'show audited reads and writes' }),
  by: Flags.string({ helpGroup, helpValue: 'USER', summary: 'only records of this user' }),
  action: Flags.string({
    helpGroup,
    helpValue: 'ACTION',
    summary: 'only this action or group, such as login, user or namespace.drop',
  }),
  outcome: Flags.option({ helpGroup, summary: 'only this outcome', options: AUDIT_OUTCOMES })(),
  'for-key': Flags.string({
    helpGroup,
    helpValue: 'KEY',
    summary: 'only operations on this key, even if it was hashed; implies --data',
  }),
  'key-encoding': Flags.option({
    helpGroup,
    summary: 'encoding of --for-key',
    default: 'utf8',
    options: KEY_ENCODINGS,
  })(),
};

type GivenFlags = Interfaces.InferredFlags<typeof AUDIT_FLAGS> & {
  readonly kind: string | undefined;
  readonly severity: string;
};

/** Returns undefined without --audit. @throws KvError KV_USAGE for filters of the other log */
export function auditFilter(flags: GivenFlags, sinceMs: number): AuditFilter | undefined {
  const { by: user, action, outcome, 'for-key': typed } = flags;
  if (!flags.audit) {
    const stray = (['data', 'by', 'action', 'outcome', 'for-key'] as const).find(
      (name) => flags[name],
    );
    if (stray === undefined) return undefined;
    throw badUsage(`--${stray} filters the audit log: add --audit`);
  }
  if (flags.kind !== undefined || flags.severity !== 'info')
    throw badUsage('audit records have no kind or severity: use --action or --outcome');
  const key = typed === undefined ? undefined : parseKey(typed, flags['key-encoding']);
  const wantsData = flags.data || action?.split('.')[0] === 'data';
  // Refused operations are kept with the changes, and have no key.
  const data = key !== undefined || (wantsData && outcome !== 'refused');
  return {
    data,
    sinceMs: Math.max(0, Math.floor(sinceMs)),
    user,
    action: action ?? (wantsData && !data ? 'data' : undefined),
    outcome,
    key,
  };
}
