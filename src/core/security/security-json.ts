import { unreachable } from '../../stdx/unreachable.js';
import type { JsonReader } from '../metadata/json-reader.js';
import {
  ROLES,
  SECURITY_STAGES,
  USER_EDITS,
  type AuditSetting,
  type Author,
  type Grant,
  type PasswordHash,
  type Revocation,
  type SecurityChange,
  type SecurityState,
  type User,
} from './security-state.js';

export const SECURITY_KINDS = [
  'set-stage',
  'set-audit',
  'put-user',
  'delete-user',
  'revoke-certs',
] as const;

export function isSecurityKind(kind: string): kind is SecurityChange['kind'] {
  return SECURITY_KINDS.some((one) => one === kind);
}

export function readSecurityChange(
  kind: SecurityChange['kind'],
  reader: JsonReader,
): SecurityChange {
  switch (kind) {
    case 'set-stage':
      return { kind, stage: reader.object(['kind', 'stage']).stage.oneOf(SECURITY_STAGES) };
    case 'set-audit':
      return { kind, audit: readAudit(reader.object(['kind', 'audit']).audit) };
    case 'put-user': {
      const { edit, user } = reader.object(['kind', 'edit', 'user']);
      return { kind, edit: edit.oneOf(USER_EDITS), user: readUser(user) };
    }
    case 'delete-user':
      return { kind, ...readRevocation(reader.object(['kind', 'name', 'certsSince'])) };
    case 'revoke-certs': {
      const fields = reader.object(['kind', 'holder', 'name', 'certsSince']);
      return { kind, holder: fields.holder.oneOf(['node', 'user']), ...readRevocation(fields) };
    }
    default:
      return unreachable(kind);
  }
}

export function readSecurity(reader: JsonReader): SecurityState {
  const fields = reader.object(['stage', 'users', 'revocations', 'audit']);
  const { node, user } = fields.revocations.object(['node', 'user']);
  const read = (item: JsonReader): Revocation =>
    readRevocation(item.object(['name', 'certsSince']));
  return {
    stage: fields.stage.oneOf(SECURITY_STAGES),
    users: fields.users.list(readUser),
    revocations: { node: node.list(read), user: user.list(read) },
    audit: fields.audit.optional(readAudit),
  };
}

export function readAuthor(reader: JsonReader): Author {
  const { user, address } = reader.object(['user', 'address']);
  return { user: user.optional((item) => item.text()), address: address.text() };
}

export function readPasswordHash(reader: JsonReader): PasswordHash {
  const fields = reader.object(['cost', 'blockSize', 'parallelism', 'salt', 'hash']);
  return {
    cost: fields.cost.count(),
    blockSize: fields.blockSize.count(),
    parallelism: fields.parallelism.count(),
    salt: fields.salt.text(),
    hash: fields.hash.text(),
  };
}

function readUser(reader: JsonReader): User {
  const fields = reader.object(['name', 'grants', 'password', 'disabled', 'recovered']);
  return {
    name: fields.name.text(),
    grants: fields.grants.list(readGrant),
    password: fields.password.optional(readPasswordHash),
    disabled: fields.disabled.flag(),
    recovered: fields.recovered.optional((item) => {
      const { node, atMs } = item.object(['node', 'atMs']);
      return { node: node.text(), atMs: atMs.count() };
    }),
  };
}

function readGrant(reader: JsonReader): Grant {
  const { role, namespaces } = reader.object(['role', 'namespaces']);
  return {
    role: role.oneOf(ROLES),
    namespaces: namespaces.optional((item) => item.list((id) => id.count())),
  };
}

function readRevocation(fields: Readonly<Record<keyof Revocation, JsonReader>>): Revocation {
  return { name: fields.name.text(), certsSince: fields.certsSince.count() };
}

function readAudit(reader: JsonReader): AuditSetting {
  const { data, keys, secret } = reader.object(['data', 'keys', 'secret']);
  return {
    data: data.oneOf(['off', 'writes', 'all']),
    keys: keys.oneOf(['hashed', 'plain']),
    secret: secret.text(),
  };
}
