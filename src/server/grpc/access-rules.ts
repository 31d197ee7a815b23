import { userChangeNeed, type Need } from '../../core/security/authorize.js';
import { AdminService } from '../../generated/kv/v1/admin.js';
import { KvService } from '../../generated/kv/v1/kv.js';
import { LoginsService } from '../../generated/kv/v1/logins.js';
import { RestoreService } from '../../generated/kv/v1/restore.js';
import { SecurityService } from '../../generated/kv/v1/security.js';
import { UsersService } from '../../generated/kv/v1/users.js';
import { reading, VIEW, type Rule } from '../../rpc/access-rule.js';
import { ADMIN_METHODS } from '../../rpc/admin-methods.js';

interface Method {
  readonly path: string;
  readonly requestDeserialize: (bytes: Buffer) => unknown;
}

/** Pairs each path of a service with its rule. A method without a rule does not compile. */
function rulesOf<Service extends Readonly<Record<string, Method>>>(
  service: Service,
  rules: { readonly [M in keyof Service]: Rule<ReturnType<Service[M]['requestDeserialize']>> },
): readonly (readonly [string, Rule])[] {
  // A rule is only given requests that its own method has decoded.
  return Object.entries(service).map(([name, { path }]) => [path, rules[name] as Rule]);
}

/** The rule of every method on the client port, by path. A node cannot serve any other method. */
export const ACCESS_RULES: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ...rulesOf(KvService, {
    session: 'per-operation',
    get: 'per-operation',
    exists: 'per-operation',
    put: 'per-operation',
    delete: 'per-operation',
    transact: 'per-operation',
    readKeys: ({ namespace }) => reading(namespace),
    readRange: ({ namespace }) => reading(namespace),
    commit: 'per-operation',
    getMany: 'per-operation',
    openSnapshot: ({ namespace }) => reading(namespace),
    renewSnapshot: ({ namespace }) => reading(namespace),
    closeSnapshot: ({ namespace }) => reading(namespace),
    scan: ({ namespace }) => reading(namespace),
    changes: ({ namespace }) => reading(namespace),
  }),
  ...ADMIN_METHODS.map(({ definition, access }) => [definition.path, access] as const),
  [AdminService.watch.path, 'view-cluster'],
  [AdminService.forward.path, 'forwarded'],
  ...rulesOf(SecurityService, {
    setStage: 'change-security',
    revokeNode: 'change-security',
    revokeRouter: 'change-security',
  }),
  ...rulesOf(LoginsService, {
    checkLogin: 'route',
    recheckLogins: ({ proofs }) => ({ action: proofs.length === 0 ? 'report' : 'route' }),
  }),
  // Loaded records bypass conditions and Paxos, so the right to write is not enough.
  ...rulesOf(RestoreService, {
    markRestore: 'administer',
    changeRestore: 'administer',
    loadRecords: 'administer',
    listIds: ({ namespace }) => reading(namespace),
  }),
  ...rulesOf(UsersService, {
    whoAmI: 'view-cluster',
    listUsers: 'administer',
    changeUser: userChangeNeed,
  }),
  // Load balancers and probes have no certificate.
  ['/grpc.health.v1.Health/Check', 'public'],
  ['/grpc.health.v1.Health/List', 'public'],
  ['/grpc.health.v1.Health/Watch', 'public'],
  ['/grpc.reflection.v1.ServerReflection/ServerReflectionInfo', 'view-cluster'],
  ['/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo', 'view-cluster'],
]);

/** Returns what a caller needs to start a call, leaving aside what the call carries. */
export function needOf(rule: Rule, request: unknown): Need {
  if (typeof rule === 'function') return rule(request);
  const isAction = rule !== 'public' && rule !== 'per-operation' && rule !== 'forwarded';
  return isAction ? { action: rule } : VIEW;
}
