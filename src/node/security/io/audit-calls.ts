import type { ServedAdminCalls } from '../../../core/admin-calls.js';
import { badUsage, type KvError } from '../../../core/errors.js';
import type { ClusterView } from '../../../core/metadata/cluster-view.js';
import {
  AUDITED_DATA,
  AUDITED_KEYS,
  type AuditSettingView,
} from '../../../core/security/audit-views.js';
import type { Random } from '../../../env/random.js';
import type { AuditLog } from '../../../server/audit/audit-log.js';
import type { MetadataService } from '../../services.js';

/** The server side of `Admin.Audit` and `Admin.ChangeAudit`. */
export type AuditCalls = Pick<ServedAdminCalls, 'audit' | 'changeAudit'>;

interface AuditCallsParts {
  readonly audit: AuditLog;
  readonly random: Random;
  readonly metadata: () => MetadataService | undefined;
  readonly starting: () => KvError;
}

const UNSET = { data: 'off', keys: 'hashed', secret: undefined } as const;

export function auditCalls({ audit, random, metadata, starting }: AuditCallsParts): AuditCalls {
  // A starting node cannot check roles yet, so it must not serve the files of its last run.
  const running = (): { readonly service: MetadataService; readonly view: ClusterView } => {
    const service = metadata();
    const view = service?.current();
    if (service === undefined || view === undefined) throw starting();
    return { service, view };
  };
  return {
    audit: async (query) => {
      running();
      return await audit.read(query);
    },
    changeAudit: async (change, remainingMs, by) => {
      const { service, view } = running();
      const data = oneOf(AUDITED_DATA, change.data, 'data');
      const keys = oneOf(AUDITED_KEYS, change.keys, 'keys');
      if (data === undefined && keys === undefined) return settingIn(view);
      const decide: Parameters<MetadataService['change']>[0] = (latest) => {
        const before = latest.metadata.security?.audit ?? UNSET;
        const wanted = { data: data ?? before.data, keys: keys ?? before.keys };
        if (wanted.data === before.data && wanted.keys === before.keys) return undefined;
        // The secret never changes, so that earlier records of a key can still be found.
        const secret = before.secret ?? random.bytes(32).toHex();
        return { kind: 'set-audit', audit: { secret, ...wanted } };
      };
      return settingIn(await service.change(decide, remainingMs, by));
    },
  };
}

function settingIn({ metadata }: ClusterView): AuditSettingView {
  const { data, keys } = metadata.security?.audit ?? UNSET;
  return { data, keys };
}

function oneOf<W extends string>(
  words: readonly W[],
  text: string | undefined,
  field: string,
): W | undefined {
  const word = words.find((one) => one === text);
  if (text === undefined || word !== undefined) return word;
  throw badUsage(`${field} must be one of: ${words.join(', ')}`);
}
