import type {
  handleUnaryCall,
  MethodDefinition,
  sendUnaryData,
  ServerUnaryCall,
  UntypedHandleCall,
} from '@grpc/grpc-js';
import { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { AdmittedCaller } from '../../../core/security/requester.js';
import type { HintsAction } from '../../../core/views/hint-views.js';
import type {
  NamespaceChanged,
  NamespacesView,
  NamespaceView,
} from '../../../core/views/namespace-views.js';
import type { StorageJobRequest, TombstonesView } from '../../../core/views/storage-views.js';
import {
  AdminService,
  type ChangeNamespaceResponse,
  type Namespace,
  type NamespacesResponse,
  type StorageJobRequest as Message,
  type TombstonesResponse,
} from '../../../generated/kv/v1/admin.js';
import { withoutKnownTokens } from '../../../rpc/known-tokens.js';
import { backupCallFromMessage } from '../../../rpc/wire/backup-message.js';
import { gossipToMessage, tickToMessage } from '../../../rpc/wire/gossip-message.js';
import { changeFromMessage } from '../../../rpc/wire/namespace-message.js';
import {
  repairResultToMessage,
  repairCallFromMessage,
} from '../../../rpc/wire/repair-job-message.js';
import { changeRequestFromMessage, topologyToMessage } from '../../../rpc/wire/topology-message.js';
import type { AuditCalls } from '../../security/io/audit-calls.js';
import { remainingOf } from './call-deadline.js';
import type { ClientServiceEnv } from './client-env.js';
import type { ClientFacade } from './client-facade.js';
import { failure, toKvError } from './failure.js';
import { methodKey } from './forwarded-call.js';
import {
  preparedDescribe,
  preparedGossip,
  preparedNode,
  preparedRing,
  preparedStatus,
  preparedTickResponse,
  withPreparedResponses,
} from './large-responses.js';

/** A unary kv.v1.Admin method, which clients call directly or through another node. */
export interface AdminMethod {
  readonly handler: (env: Pick<ClientServiceEnv, 'clock' | 'identify'>) => UntypedHandleCall;
  /** Handles a forwarded call. @throws KvError the same errors as `handler` */
  readonly answer: Answer<Uint8Array, Uint8Array>;
}

type MethodName = Exclude<keyof typeof AdminService, 'watch' | 'forward'>;

/** The unary methods that this node handles locally. */
export type AdminMethods = Readonly<Record<MethodName, AdminMethod>>;

/** Binds the admin methods to a facade. */
export function adminMethods(facade: ClientFacade): AdminMethods {
  return { ...viewMethods(facade), ...otherMethods(facade) };
}

type ViewName = 'describe' | 'status' | 'ring' | 'owners' | 'gossip' | 'node' | 'events' | 'tick';

/** The methods that describe the whole cluster. */
function viewMethods({ admin, tick }: ClientFacade): Pick<AdminMethods, ViewName> {
  return {
    describe: method(AdminService.describe, async (request, ms) =>
      preparedDescribe(withoutKnownTokens(await admin.describe(ms), request)),
    ),
    status: method(AdminService.status, async ({ brief, about }, ms) =>
      preparedStatus(await admin.status(ms, { complete: brief !== true, about })),
    ),
    ring: method(AdminService.ring, async ({ all }, ms) =>
      preparedRing(await admin.ring({ all }, ms)),
    ),
    owners: method(AdminService.owners, ({ key, offline, namespace }, ms) =>
      admin.owners(key, { offline, namespace: namespace === '' ? undefined : namespace }, ms),
    ),
    gossip: method(AdminService.gossip, async ({ brief }, ms) =>
      preparedGossip(gossipToMessage(await admin.gossip(ms, brief !== true))),
    ),
    node: method(AdminService.node, async ({ name }, ms) =>
      preparedNode(await admin.node(name, ms)),
    ),
    events: method(AdminService.events, async ({ limit, selection }, ms) => ({
      events: await admin.events({ limit: limit === 0 ? LIMITS.events : limit, selection }, ms),
    })),
    tick: method(AdminService.tick, async ({ afterEvent, brief }, ms) => {
      const answer = await tick(afterEvent, ms, brief !== true);
      return await preparedTickResponse(tickToMessage(answer.tick), answer.lastEvent);
    }),
  };
}

function otherMethods({ admin, audit }: ClientFacade): Omit<AdminMethods, ViewName> {
  return {
    storage: method(AdminService.storage, (_, ms) => admin.storage(ms)),
    tombstones: method(AdminService.tombstones, async (_, ms) =>
      tombstonesToMessage(await admin.tombstones(ms)),
    ),
    namespaces: method(AdminService.namespaces, async ({ allModes }, ms) =>
      namespacesToMessage(await admin.namespaces(ms), allModes),
    ),
    topology: method(AdminService.topology, async (_, ms) =>
      topologyToMessage(await admin.topology(ms)),
    ),
    repair: method(AdminService.repair, async (request, ms) =>
      repairResultToMessage(await admin.repair(repairCallFromMessage(request), ms)),
    ),
    hints: method(AdminService.hints, async ({ action, target }, ms) =>
      admin.hints(hintsActionOf(action), target, ms),
    ),
    storageJob: method(AdminService.storageJob, async (request, ms) =>
      admin.storageJob(storageJobOf(request), ms),
    ),
    changeNamespace: method(AdminService.changeNamespace, async (request, ms, by) =>
      namespaceChangedToMessage(await admin.changeNamespace(changeFromMessage(request), ms, by)),
    ),
    changeTopology: method(AdminService.changeTopology, async (request, ms, by) =>
      topologyToMessage(await admin.changeTopology(changeRequestFromMessage(request), ms, by)),
    ),
    audit: method(AdminService.audit, async (query) => served(audit).read(query)),
    changeAudit: method(AdminService.changeAudit, async (change, ms, by) =>
      served(audit).change(change, ms, by),
    ),
    backup: method(AdminService.backup, async (request, ms, by) => {
      if (admin.backup === undefined) throw new KvError('KV_USAGE', 'this node makes no backups');
      return await admin.backup(backupCallFromMessage(request), ms, by);
    }),
    drain: method(AdminService.drain, ({ drained }, ms) => admin.drain(drained, ms)),
  };
}

/**
 * Looks up a forwarded call's method by name, such as `Storage`.
 * @throws KvError KV_USAGE if it is unknown or cannot be forwarded
 */
export function methodCalled(methods: AdminMethods, name: string): AdminMethod {
  const key = methodKey(name);
  if (isMethodName(methods, key)) return methods[key];
  throw new KvError('KV_USAGE', `this node does not accept forwarded ${name} calls`);
}

function isMethodName(methods: AdminMethods, key: string): key is MethodName {
  return Object.hasOwn(methods, key);
}

function served(audit: AuditCalls | undefined): AuditCalls {
  if (audit === undefined) throw new KvError('KV_USAGE', 'this node keeps no audit log');
  return audit;
}

const HINTS_ACTIONS = ['pause', 'resume', 'replay', 'purge'] as const;

function hintsActionOf(text: string): HintsAction {
  const action = HINTS_ACTIONS.find((one) => one === text);
  if (action !== undefined) return action;
  const message = `unknown hints action ${JSON.stringify(text)}: use ${HINTS_ACTIONS.join(', ')}`;
  throw new KvError('KV_USAGE', message);
}

/**
 * Fraction of the caller's timeout that a handler may use. The rest is reserved for delivering the
 * response.
 */
const ANSWER_SHARE = 0.9;

type Answer<Q, R> = (request: Q, remainingMs: number, by: AdmittedCaller) => Promise<R>;

function method<Q, R>(definition: MethodDefinition<Q, R>, answer: Answer<Q, R>): AdminMethod {
  const { responseSerialize } = withPreparedResponses(definition);
  return {
    handler: (env) => unary(env, answer),
    answer: async (bytes, remainingMs, by) => {
      try {
        const request = definition.requestDeserialize(Buffer.from(bytes));
        return responseSerialize(await answer(request, remainingMs * ANSWER_SHARE, by));
      } catch (error) {
        throw toKvError(error);
      }
    },
  };
}

/** Wraps `answer` as a unary gRPC handler that reports rejections as coded errors. */
export function unary<Q, R>(
  env: Pick<ClientServiceEnv, 'clock' | 'identify'>,
  answer: Answer<Q, R>,
): handleUnaryCall<Q, R> {
  return (call: ServerUnaryCall<Q, R>, callback: sendUnaryData<R>) => {
    const remainingMs = remainingOf(call, env.clock.wallMs()) * ANSWER_SHARE;
    answer(call.request, remainingMs, env.identify(call)).then(
      (response) => {
        callback(null, response);
      },
      (error: unknown) => {
        callback(failure(toKvError(error)));
      },
    );
  };
}

function namespacesToMessage(listing: NamespacesView, allModes: boolean): NamespacesResponse {
  const listed = listing.namespaces.filter(({ mode }) => allModes || mode === 'lww');
  return { ...listing, namespaces: listed.map(namespaceToMessage) };
}

function namespaceChangedToMessage(changed: NamespaceChanged): ChangeNamespaceResponse {
  return {
    ...changed,
    namespace: namespaceToMessage(changed.namespace),
    behind: [...changed.behind],
  };
}

function namespaceToMessage({
  replication = {},
  copies,
  restore,
  ...rest
}: NamespaceView): Namespace {
  return { ...rest, replication, copies, restore };
}

const KINDS = ['flush', 'compact', 'verify'] as const;
const ACTIONS = ['start', 'status', 'stop'] as const;

/** Parses a storage job request. @throws KvError KV_USAGE for an unknown kind or action */
function storageJobOf({ kind, action, range }: Message): StorageJobRequest {
  return {
    kind: wordOf('storage job', KINDS, kind),
    action: wordOf('storage job action', ACTIONS, action),
    range,
  };
}

function tombstonesToMessage(listing: TombstonesView): TombstonesResponse {
  return {
    ...listing,
    namespaces: listing.namespaces.map(({ isCounted, ...rest }) => ({
      ...rest,
      counted: isCounted,
    })),
  };
}

function wordOf<W extends string>(what: string, words: readonly W[], text: string): W {
  const word = words.find((one) => one === text);
  if (word !== undefined) return word;
  const message = `unknown ${what} ${JSON.stringify(text)}: use ${words.join(', ')}`;
  throw new KvError('KV_USAGE', message);
}
