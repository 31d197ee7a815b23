import { canonicalLevel } from '../../core/consistency-level.js';
import { badUsage } from '../../core/errors.js';
import { NAMESPACE_MODES } from '../../core/metadata/cluster-metadata.js';
import { parseCompression } from '../../core/metadata/namespaces.js';
import { defaultLevelOf } from '../../core/mode-rules.js';
import { hasLimits, type RateLimit } from '../../core/rate-limit.js';
import type { Need } from '../../core/security/authorize.js';
import type {
  NamespaceChange,
  NamespaceChanged,
  NamespacesView,
  NamespaceView,
} from '../../core/views/namespace-views.js';
import type {
  ChangeNamespaceRequest,
  ChangeNamespaceResponse,
  Namespace,
  NamespacesResponse,
} from '../../generated/kv/v1/admin.js';
import { operating } from '../access-rule.js';
import { required } from './required.js';
import { wordOf } from './words.js';

/** They make an older node refuse an action, instead of ignoring its options. */
export const ACTION_SUFFIXES = /-with-(?:limits|compression|changes)/g;
const OFF = { count: 0, periodMs: 0 };

const modeOf = wordOf(...NAMESPACE_MODES);

/** Builds a `Namespaces` response. Without `allModes`, it lists only mode `lww`. */
export function namespacesToMessage(
  listing: NamespacesView,
  allModes: boolean,
): NamespacesResponse {
  const listed = listing.namespaces.filter(({ mode }) => allModes || mode === 'lww');
  return { ...listing, namespaces: listed.map(namespaceToMessage) };
}

/** Builds a `ChangeNamespace` response. */
export function namespaceChangedToMessage(changed: NamespaceChanged): ChangeNamespaceResponse {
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

/** Parses a `Namespaces` response. @throws BadFrame if it is invalid */
export function namespacesFromMessage(message: NamespacesResponse): NamespacesView {
  return { ...message, namespaces: message.namespaces.map(namespaceFromMessage) };
}

/** Parses a `ChangeNamespace` response. @throws BadFrame if it is invalid */
export function namespaceChangedFromMessage(message: ChangeNamespaceResponse): NamespaceChanged {
  return { ...message, namespace: namespaceFromMessage(required(message.namespace)) };
}

function namespaceFromMessage(message: Namespace): NamespaceView {
  const { mode, replication, defaultTtlMs } = message;
  const isRequested = Object.keys(replication).length > 0;
  return {
    ...message,
    mode: modeOf(mode),
    compression: message.compression === 'snappy' ? 'snappy' : undefined,
    replication: isRequested ? replication : undefined,
    defaultTtlMs,
  };
}

/** Builds a `ChangeNamespace` request. */
export function changeToMessage(change: NamespaceChange): ChangeNamespaceRequest {
  const message = withoutOptions(change);
  if (change.action === 'drop') return message;
  const options = change.action === 'create' ? change.namespace : change;
  const { compression, changesBytes } = options;
  const changesMs = options.changesMs === 'off' ? 0 : options.changesMs;
  let action = message.action + (hasLimits(options) ? '-with-limits' : '');
  if (compression !== undefined) action += '-with-compression';
  if ((changesMs ?? changesBytes) !== undefined) action += '-with-changes';
  const [limit, keyLimit] = [options.limit, options.keyLimit].map((one) =>
    one === 'off' ? OFF : one,
  );
  return { ...message, action, limit, keyLimit, compression, changesMs, changesBytes };
}

function withoutOptions(change: NamespaceChange): ChangeNamespaceRequest {
  const { action } = change;
  switch (action) {
    case 'create': {
      const { name, mode, home, replication = {}, defaultTtlMs, defaultLevel } = change.namespace;
      return {
        action: mode === 'lww' ? action : `create-${mode}`,
        name,
        home,
        replication,
        defaultTtlMs,
        defaultLevel,
      };
    }
    case 'alter': {
      const { name, defaultTtlMs: ttl, defaultLevel = '' } = change;
      const defaultTtlMs = ttl === 'none' ? 0 : ttl;
      return { action, name, replication: {}, defaultTtlMs, defaultLevel };
    }
    case 'drop':
      return {
        action,
        name: change.name,
        replication: {},
        defaultTtlMs: undefined,
        defaultLevel: '',
      };
  }
}

/** Parses a `ChangeNamespace` request. @throws KvError KV_USAGE for an unknown action */
export function changeFromMessage(message: ChangeNamespaceRequest): NamespaceChange {
  const { name, home, replication, defaultTtlMs, limit, keyLimit, changesMs, changesBytes } =
    message;
  const defaultLevel = canonicalLevel(message.defaultLevel);
  const action = message.action.replace(ACTION_SUFFIXES, '');
  const compression = message.compression ? parseCompression(message.compression) : undefined;
  switch (action) {
    case 'create':
    case 'create-serial':
    case 'create-siblings': {
      const mode = action === 'create' ? 'lww' : modeOf(action.slice('create-'.length));
      const isRequested = Object.keys(replication).length > 0;
      const namespace = {
        name,
        mode,
        ...(home === undefined ? {} : { home }),
        replication: isRequested ? replication : undefined,
        defaultTtlMs,
        defaultLevel: defaultLevel === '' ? defaultLevelOf(mode) : defaultLevel,
        limit,
        keyLimit,
        compression: compression === 'none' ? undefined : compression,
        changesMs: changesMs === 0 ? undefined : changesMs,
        changesBytes,
      } as const;
      return { action: 'create', namespace };
    }
    case 'alter':
      return {
        action,
        name,
        defaultTtlMs: defaultTtlMs === 0 ? 'none' : defaultTtlMs,
        defaultLevel: defaultLevel === '' ? undefined : defaultLevel,
        compression,
        changesMs: changesMs === 0 ? 'off' : changesMs,
        changesBytes,
        ...alteredLimits(message),
      };
    case 'drop':
      return { action, name };
    default:
      throw badUsage(
        `unknown namespace action ${JSON.stringify(action)}: use create, alter, drop, create-serial, create-siblings`,
      );
  }
}

/** Returns what a `ChangeNamespace` request needs: the fields decide, whatever suffix its action has. */
export function changeNeed(message: ChangeNamespaceRequest): Need {
  const action = message.action.replace(ACTION_SUFFIXES, '');
  if (action === 'alter') return { ...operating(message.name), limits: alteredLimits(message) };
  return operating(action === 'drop' ? message.name : undefined);
}

function alteredLimits({ limit, keyLimit }: ChangeNamespaceRequest): NonNullable<Need['limits']> {
  return { limit: isOff(limit) ? 'off' : limit, keyLimit: isOff(keyLimit) ? 'off' : keyLimit };
}

/** Whether a limit of a `ChangeNamespace` request removes the limit. */
export function isOff(limit: RateLimit | undefined): boolean {
  return limit?.count === 0 && limit.periodMs === 0;
}
