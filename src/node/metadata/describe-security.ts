import type { ChangeOf } from '../../core/metadata/cluster-metadata.js';
import type { SecurityChange } from '../../core/security/security-state.js';
import { unreachable } from '../../stdx/unreachable.js';

const EDITS: Readonly<Record<ChangeOf<'put-user'>['edit'], string>> = {
  create: 'is created',
  grant: 'gains a role',
  revoke: 'loses a role',
  password: 'has their password changed',
  disable: 'is disabled',
  enable: 'is enabled',
  recover: 'is recovered through a data directory',
};

/** Describes a security change in one line, without its hashes and secrets. */
export function describeSecurity(change: SecurityChange): string {
  switch (change.kind) {
    case 'set-stage':
      return `security is ${change.stage}`;
    case 'set-audit':
      return `data auditing is set to ${change.audit.data}, with ${change.audit.keys} keys`;
    case 'put-user':
      return `user ${change.user.name} ${EDITS[change.edit]}`;
    case 'delete-user':
      return `user ${change.name} is deleted`;
    case 'revoke-certs':
      return `the certificates of ${change.holder} ${change.name} are revoked`;
    default:
      return unreachable(change);
  }
}
