import {
  count,
  counts,
  flag,
  kindsOf,
  listOf,
  objectOf,
  oneOf,
  optional,
  orUndefined,
  text,
  type Read,
} from '../metadata/json-reader.js';
import {
  HOLDER_KINDS,
  ROLES,
  SECURITY_STAGES,
  USER_EDITS,
  type AuditSetting,
  type Author,
  type PasswordHash,
  type SecurityState,
  type User,
  type SecurityChange,
} from './security-state.js';

export const readAuthor: Read<Author> = objectOf({ user: orUndefined(text), address: text });

export const readPasswordHash: Read<PasswordHash> = objectOf({
  cost: count,
  blockSize: count,
  parallelism: count,
  salt: text,
  hash: text,
});

const readUser: Read<User> = objectOf({
  name: text,
  grants: listOf(objectOf({ role: oneOf(ROLES), namespaces: orUndefined(counts) })),
  password: orUndefined(readPasswordHash),
  disabled: flag,
  recovered: orUndefined(objectOf({ node: text, atMs: count })),
});

const readAudit: Read<AuditSetting> = objectOf({
  data: oneOf(['off', 'writes', 'all']),
  keys: oneOf(['hashed', 'plain']),
  secret: text,
});

const REVOCATION = { name: text, certsSince: count };
const readRevocations = listOf(objectOf(REVOCATION));

export const readSecurity: Read<SecurityState> = objectOf({
  stage: oneOf(SECURITY_STAGES),
  users: listOf(readUser),
  revocations: objectOf({
    node: readRevocations,
    user: readRevocations,
    router: optional(readRevocations),
  }),
  audit: orUndefined(readAudit),
});

/** The fields of each entry kind for security. */
export const SECURITY_CHANGES = {
  'set-stage': { stage: oneOf(SECURITY_STAGES) },
  'set-audit': { audit: readAudit },
  'put-user': { edit: oneOf(USER_EDITS), user: readUser },
  'delete-user': REVOCATION,
  'revoke-certs': { holder: oneOf(HOLDER_KINDS), ...REVOCATION },
};

export const SECURITY_KINDS = kindsOf(SECURITY_CHANGES);

export function isSecurityChange(change: { readonly kind: string }): change is SecurityChange {
  return Object.hasOwn(SECURITY_CHANGES, change.kind);
}
