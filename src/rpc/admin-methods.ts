import { setImmediate } from 'node:timers/promises';
import type { MethodDefinition } from '@grpc/grpc-js';
import type { AdminCalls, ServedAdminCalls } from '../core/admin-calls.js';
import type { HotKeyView } from '../core/hot/hot-views.js';
import { withLists } from '../core/latency/latency-views.js';
import { LIMITS } from '../core/limits.js';
import { authorize } from '../core/security/authorize.js';
import type { Caller } from '../core/security/caller.js';
import type { AdmittedCaller } from '../core/security/requester.js';
import { permits } from '../core/security/rights.js';
import { rolesScopeOf, visibleTo } from '../core/views/slow-views.js';
import { AdminService } from '../generated/kv/v1/admin.js';
import { eachStep } from '../stdx/steps.js';
import { operating, reading, VIEW, type Rule } from './access-rule.js';
import { withoutKnownParts } from './known-description.js';
import { backupResultFromMessage, backupCallFromMessage } from './wire/backup-message.js';
import { gossipFromMessage, gossipToMessage, tickToMessage } from './wire/gossip-message.js';
import {
  changeFromMessage,
  changeNeed,
  changeToMessage,
  namespaceChangedFromMessage,
  namespaceChangedToMessage,
  namespacesFromMessage,
  namespacesToMessage,
} from './wire/namespace-message.js';
import {
  repairResultFromMessage,
  repairResultToMessage,
  repairCallFromMessage,
  repairCallToMessage,
} from './wire/repair-job-message.js';
import { routerReportFromMessage } from './wire/report-message.js';
import { ownersFromMessage, ringFromMessage } from './wire/ring-message.js';
import {
  eventFromMessage,
  nodeDetailFromMessage,
  statusFromMessage,
} from './wire/status-message.js';
import {
  storageFromMessage,
  storageJobFromMessage,
  storageJobRequestFromMessage,
  tombstonesFromMessage,
  tombstonesToMessage,
} from './wire/storage-message.js';
import {
  changeRequestFromMessage,
  changeRequestToMessage,
  topologyFromMessage,
  topologyToMessage,
} from './wire/topology-message.js';
import { choiceOf } from './wire/words.js';

/** The node that serves a call, the time that it has, and the caller. */
export interface ServeContext {
  readonly admin: ServedAdminCalls;
  readonly ms: number;
  readonly by: AdmittedCaller;
}

/** The part of a row that the gRPC server uses, for direct and forwarded calls. */
interface ServerSide<Request, Response> {
  readonly access: Rule<Request>;
  /** Parses the request, calls the node and builds the response. */
  readonly serve: (request: Request, context: ServeContext) => Promise<Response>;
}

/** The part of a row that the gRPC client uses. */
interface ClientSide<Request, Response, Call extends (...args: never[]) => unknown> {
  /** Whether a request may be sent twice. If not, a lost response gives KV_ANSWER_LOST. */
  readonly repeatable: boolean | ((request: Request) => boolean);
  /** Turns the arguments of the method in `AdminCalls` into a request and its timeout. */
  readonly request: (...args: Parameters<Call>) => readonly [Request, number];
  /** Turns the response into the method's result. @throws BadFrame */
  readonly result: (response: Response) => Awaited<ReturnType<Call>>;
}

type Service = typeof AdminService;
type RequestOf<Name extends keyof Service> = ReturnType<Service[Name]['requestDeserialize']>;
type ResponseOf<Name extends keyof Service> = ReturnType<Service[Name]['responseDeserialize']>;

/** The methods of `AdminCalls` whose gRPC client is derived from their row. */
export type DerivedCalls = Required<
  Omit<AdminCalls, 'users' | 'security' | 'restore' | 'describe' | 'watch'>
>;

/** A method in `admin.proto` or in `AdminCalls` that has no row does not compile. */
type Rows = {
  [Name in Exclude<keyof Service, 'watch' | 'forward'>]: ServerSide<
    RequestOf<Name>,
    ResponseOf<Name>
  >;
} & {
  [Name in keyof DerivedCalls]: ClientSide<RequestOf<Name>, ResponseOf<Name>, DerivedCalls[Name]>;
};

const hintsActionOf = choiceOf('hints action', ['pause', 'resume', 'replay', 'purge']);
const routerStateOf = choiceOf('router state', ['up', 'draining']);

/** One row for each unary method of kv.v1.Admin. A call runs `request`, `serve`, then `result`. */
const ROWS: Rows = {
  // The clients of these two keep state between calls: see `KnownDescription` and `pollTicks`.
  describe: {
    access: 'describe',
    serve: async (request, { admin, ms }) =>
      await eachStep(withoutKnownParts(await admin.describe(ms, request), request), setImmediate),
  },
  tick: {
    access: 'view-cluster',
    serve: async ({ afterEvent, brief }, { admin, ms }) => {
      const { tick, lastEvent } = await admin.tick(afterEvent, ms, brief !== true);
      return { tick: tickToMessage(tick), lastEvent };
    },
  },

  status: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms, { complete, about } = {}) => [{ brief: complete !== true, about }, ms],
    serve: ({ brief, about }, { admin, ms }) =>
      admin.status(ms, { complete: brief !== true, about }),
    result: statusFromMessage,
  },
  ring: {
    access: 'view-cluster',
    repeatable: true,
    request: (options, ms) => [options, ms],
    serve: (options, { admin, ms }) => admin.ring(options, ms),
    result: ringFromMessage,
  },
  owners: {
    // The replicas' responses show whether the key exists, and its size and version.
    access: ({ offline, namespace }) => (offline ? VIEW : reading(namespace)),
    repeatable: true,
    request: (key, { offline, namespace = '' }, ms) => [{ key, offline, namespace }, ms],
    serve: ({ key, offline, namespace }, { admin, ms }) =>
      admin.owners(key, { offline, namespace: namespace || undefined }, ms),
    result: ownersFromMessage,
  },
  gossip: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms) => [{ brief: true }, ms],
    serve: ({ brief }, { admin, ms }) => admin.gossip(ms, brief !== true).then(gossipToMessage),
    result: gossipFromMessage,
  },
  node: {
    access: 'view-cluster',
    repeatable: true,
    request: (name, ms) => [{ name }, ms],
    serve: ({ name }, { admin, ms }) => admin.node(name, ms),
    result: nodeDetailFromMessage,
  },
  events: {
    access: 'view-cluster',
    repeatable: true,
    request: (query, ms) => [query, ms],
    serve: async ({ limit, selection }, { admin, ms }) => ({
      events: await admin.events({ limit: limit || LIMITS.events, selection }, ms),
    }),
    result: ({ events }) => events.map(eventFromMessage),
  },
  repair: {
    access: ({ action, namespace }) => {
      if (action === 'jobs' || action === 'plan') return VIEW;
      if (action === 'cancel') return { inAnyNamespace: true, ...operating() };
      return operating(action === 'start' ? namespace : undefined);
    },
    repeatable: ({ action }) => action !== 'start',
    request: (call, ms) => [repairCallToMessage(call), ms],
    serve: async (request, { admin, ms, by }) => {
      const call = repairCallFromMessage(request);
      if (call.action === 'cancel' && authorize(by.caller, 'change-cluster') !== undefined) {
        const { jobs } = await admin.repair({ action: 'jobs', job: call.job }, ms);
        const refusal = authorize(by.caller, 'change-cluster', jobs[0]?.namespace);
        if (refusal !== undefined) throw refusal;
      }
      return repairResultToMessage(await admin.repair(call, ms));
    },
    result: repairResultFromMessage,
  },
  hints: {
    access: 'change-cluster',
    repeatable: false,
    request: (action, target, ms) => [{ action, target }, ms],
    serve: ({ action, target }, { admin, ms }) => admin.hints(hintsActionOf(action), target, ms),
    result: (done) => done,
  },
  storage: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms) => [{}, ms],
    serve: (_, { admin, ms }) => admin.storage(ms),
    result: storageFromMessage,
  },
  tombstones: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms) => [{}, ms],
    serve: (_, { admin, ms }) => admin.tombstones(ms).then(tombstonesToMessage),
    result: tombstonesFromMessage,
  },
  diagnostics: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms) => [{}, ms],
    serve: (_, { admin, ms, by }) => admin.diagnostics(ms, by.caller.user !== undefined),
    result: (view) => view,
  },
  slow: {
    access: 'view-cluster',
    repeatable: true,
    request: (query, ms) => [query, ms],
    serve: async (query, { admin, ms, by }) => {
      const { requests, targetMs } = await admin.slow(query, ms);
      const rights = by.caller.rights();
      const shown = requests.map((one) => {
        const mayRead = permits(rights, 'read', rolesScopeOf(one));
        const mayOperate = permits(rights, 'change-cluster', rolesScopeOf(one));
        return visibleTo({ user: by.caller.user, mayRead, mayOperate }, one);
      });
      return { requests: shown, targetMs };
    },
    result: (view) => view,
  },
  profile: {
    access: 'administer',
    repeatable: false,
    request: (durationMs, ms) => [{ durationMs }, ms],
    serve: async ({ durationMs }, { admin, ms }) => ({
      gzipped: await admin.profile(durationMs, ms),
    }),
    result: ({ gzipped }) => gzipped,
  },
  storageJob: {
    access: ({ action }) => (action === 'status' ? VIEW : operating()),
    // Starting a job that is already running returns that job.
    repeatable: true,
    request: (job, ms) => [job, ms],
    serve: (request, { admin, ms }) => admin.storageJob(storageJobRequestFromMessage(request), ms),
    result: storageJobFromMessage,
  },
  namespaces: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms) => [{ allModes: true }, ms],
    serve: async ({ allModes }, { admin, ms }) =>
      namespacesToMessage(await admin.namespaces(ms), allModes),
    result: namespacesFromMessage,
  },
  changeNamespace: {
    access: changeNeed,
    repeatable: false,
    request: (change, ms) => [changeToMessage(change), ms],
    serve: (request, { admin, ms, by }) =>
      admin.changeNamespace(changeFromMessage(request), ms, by).then(namespaceChangedToMessage),
    result: namespaceChangedFromMessage,
  },
  settings: {
    access: ({ values, finishesUpgrade = false }) =>
      Object.keys(values).length > 0 || finishesUpgrade ? operating() : VIEW,
    repeatable: ({ values, dryRun }) => dryRun || Object.keys(values).length === 0,
    request: (call, ms) => [call, ms],
    serve: (call, { admin, ms, by }) => admin.settings(call, ms, by),
    result: (view) => view,
  },
  topology: {
    access: 'view-cluster',
    repeatable: true,
    request: (ms) => [{}, ms],
    serve: (_, { admin, ms }) => admin.topology(ms).then(topologyToMessage),
    result: topologyFromMessage,
  },
  changeTopology: {
    access: 'change-cluster',
    repeatable: ({ dryRun }) => dryRun,
    request: (change, ms) => [changeRequestToMessage(change), ms],
    serve: (request, { admin, ms, by }) =>
      admin.changeTopology(changeRequestFromMessage(request), ms, by).then(topologyToMessage),
    result: topologyFromMessage,
  },
  drain: {
    access: 'change-cluster',
    repeatable: false,
    request: (drained, ms) => [{ drained }, ms],
    serve: ({ drained }, { admin, ms }) => admin.drain(drained, ms),
    result: (view) => view,
  },
  endSnapshot: {
    access: 'change-cluster',
    repeatable: false,
    request: (query, ms) => [query, ms],
    serve: (query, { admin, ms }) => admin.endSnapshot(query, ms),
    result: (view) => view,
  },
  backup: {
    // A backup writes all values to a path that the caller chooses.
    access: ({ action }) => (action === 'status' ? VIEW : { action: 'administer' }),
    repeatable: ({ action }) => action === 'status',
    request: (call, ms) => [call, ms],
    serve: (request, { admin, ms, by }) => admin.backup(backupCallFromMessage(request), ms, by),
    result: backupResultFromMessage,
  },
  hot: {
    access: 'view-cluster',
    repeatable: true,
    request: (query, ms) => [query, ms],
    serve: async (query, { admin, ms, by }) => {
      const view = await admin.hot(query, ms);
      return { ...view, keys: hideKeys(view.keys, by.caller) };
    },
    result: (view) => view,
  },
  latency: {
    access: 'view-cluster',
    repeatable: true,
    request: (query, ms) => [query, ms],
    serve: async (query, { admin, ms, by }) => {
      const view = await admin.latency(query, ms);
      const nodes = view.nodes.map(({ node, figures }) => ({
        node,
        figures: figures && withLists(figures),
      }));
      return { ...view, nodes, contendedKeys: hideKeys(view.contendedKeys ?? [], by.caller) };
    },
    result: (view) => view,
  },
  reportRouter: {
    access: 'report',
    repeatable: true,
    request: (report, ms) => [report, ms],
    serve: (report, { admin, ms }) => {
      const state = routerStateOf(report.state);
      return admin.reportRouter(routerReportFromMessage({ ...report, state }), ms);
    },
    result: (reported) => reported,
  },
  audit: {
    access: 'administer',
    repeatable: true,
    request: (query, ms) => [query, ms],
    serve: (query, { admin, ms }) => admin.audit(query, ms),
    result: (page) => page,
  },
  changeAudit: {
    access: ({ data, keys }) =>
      (data ?? keys) === undefined ? VIEW : { action: 'change-security' },
    repeatable: ({ data, keys }) => (data ?? keys) === undefined,
    request: (change, ms) => [change, ms],
    serve: (change, { admin, ms, by }) => admin.changeAudit(change, ms, by),
    result: (setting) => setting,
  },
};

/** A row with its generated definition, for code that treats all methods alike. */
export interface AdminMethod extends ServerSide<unknown, unknown> {
  /** The key in `AdminService` and in `AdminCalls`, such as `storageJob`. */
  readonly name: string;
  readonly definition: MethodDefinition<unknown, unknown>;
}

export type DerivedMethod = AdminMethod &
  ClientSide<unknown, unknown, (...args: unknown[]) => unknown>;

/** The unary methods of kv.v1.Admin. Give each one only the messages of its own definition. */
export const ADMIN_METHODS = Object.entries(ROWS).map(([name, row]) => ({
  name,
  definition: AdminService[name as keyof Rows],
  ...row,
})) as readonly (AdminMethod | DerivedMethod)[];

/** Removes the keys that a caller may not read, and keeps their rows. */
function hideKeys(rows: readonly HotKeyView[], caller: Caller): HotKeyView[] {
  return rows.map((row) =>
    authorize(caller, 'read', row.namespace) === undefined ? row : { ...row, key: undefined },
  );
}
