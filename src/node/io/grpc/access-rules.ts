import { DEFAULT_NAMESPACE } from '../../../core/metadata/namespaces.js';
import { userChangeNeed, type Need } from '../../../core/security/authorize.js';
import type { Action } from '../../../core/security/rights.js';
import { AdminService } from '../../../generated/kv/v1/admin.js';
import { KvService } from '../../../generated/kv/v1/kv.js';
import { RestoreService } from '../../../generated/kv/v1/restore.js';
import { SecurityService } from '../../../generated/kv/v1/security.js';
import { UsersService } from '../../../generated/kv/v1/users.js';

/**
 * Who may call a method: callers who may perform an action, which can depend on the request, or
 *
 * - `public`: anyone who can connect, at every stage;
 * - `per-operation`: any user, and `executeAuthorized` checks each operation;
 * - `forwarded`: whoever may call the method that the request carries.
 */
export type Rule<Request = unknown> =
  Action | 'public' | 'per-operation' | 'forwarded' | ((request: Request) => Need);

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

const VIEW: Need = { action: 'view-cluster' };

function reading(namespace: string): Need {
  return { action: 'read', namespace: namespace || DEFAULT_NAMESPACE.name };
}

/** Without a namespace, the caller must be an operator of the whole cluster. */
function operating(namespace?: string): Need {
  return { action: 'change-cluster', namespace };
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
    scan: ({ namespace }) => reading(namespace),
  }),
  ...rulesOf(AdminService, {
    describe: 'describe',
    status: 'view-cluster',
    ring: 'view-cluster',
    // The replicas' answers show whether the key exists, and its size and version.
    owners: ({ offline, namespace }) => (offline ? VIEW : reading(namespace)),
    gossip: 'view-cluster',
    node: 'view-cluster',
    events: 'view-cluster',
    tick: 'view-cluster',
    watch: 'view-cluster',
    storage: 'view-cluster',
    tombstones: 'view-cluster',
    namespaces: 'view-cluster',
    topology: 'view-cluster',
    repair: ({ action, namespace }) => {
      if (action === 'jobs' || action === 'plan') return VIEW;
      return operating(action === 'start' ? namespace : undefined);
    },
    hints: 'change-cluster',
    storageJob: ({ action }) => (action === 'status' ? VIEW : operating()),
    changeNamespace: ({ action, name }) =>
      operating(action === 'alter' || action === 'drop' ? name : undefined),
    changeTopology: 'change-cluster',
    drain: 'change-cluster',
    audit: 'administer',
    changeAudit: ({ data, keys }) =>
      (data ?? keys) === undefined ? VIEW : { action: 'change-security' },
    // A backup writes all values to a path that the caller chooses.
    backup: ({ action }) => (action === 'status' ? VIEW : { action: 'administer' }),
    forward: 'forwarded',
  }),
  ...rulesOf(SecurityService, { setStage: 'change-security', revokeNode: 'change-security' }),
  // Loaded records bypass conditions and Paxos, so the right to write is not enough.
  ...rulesOf(RestoreService, {
    markRestore: 'administer',
    changeRestore: 'administer',
    loadRecords: 'administer',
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
