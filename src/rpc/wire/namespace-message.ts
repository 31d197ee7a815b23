import { canonicalLevel } from '../../core/consistency-level.js';
import { badUsage } from '../../core/errors.js';
import { NAMESPACE_MODES } from '../../core/metadata/cluster-metadata.js';
import {
  mapOptions,
  NAMESPACE_OPTIONS,
  removes,
  type OptionEdits,
  type OptionName,
} from '../../core/metadata/namespace-options.js';
import { newOptions, parseCompression } from '../../core/metadata/namespaces.js';
import type { RateLimit } from '../../core/rate-limit.js';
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

type SentOptions = Partial<Pick<ChangeNamespaceRequest, OptionName>>;

/** Builds a `ChangeNamespace` request. */
export function changeToMessage(change: NamespaceChange): ChangeNamespaceRequest {
  switch (change.action) {
    case 'create': {
      const { name, mode, home, replication = {} } = change.namespace;
      const action = mode === 'lww' ? 'create' : `create-${mode}`;
      return { name, home, replication, action, ...sentOptions(change.namespace) };
    }
    case 'alter':
      return { name: change.name, replication: {}, action: 'alter', ...sentOptions(change) };
    case 'drop':
      return { name: change.name, replication: {}, action: 'drop', ...sentOptions({}) };
  }
}

function sentOptions(edits: OptionEdits): Pick<ChangeNamespaceRequest, OptionName> {
  const sent = mapOptions((name) =>
    removes(edits, name) ? NAMESPACE_OPTIONS[name].off?.sent : edits[name],
  ) as SentOptions;
  return { ...sent, defaultLevel: sent.defaultLevel ?? '' };
}

/** Returns the action of a `ChangeNamespace` request without the suffixes that a caller may add. */
export function plainAction({ action }: ChangeNamespaceRequest): string {
  return action.replace(/-with-(?:limits|compression|changes|grace)/g, '');
}

/** Parses a `ChangeNamespace` request. @throws KvError KV_USAGE for an unknown action */
export function changeFromMessage(message: ChangeNamespaceRequest): NamespaceChange {
  const { name, home, replication } = message;
  const action = plainAction(message);
  const edits = editsOf({
    ...message,
    defaultLevel: canonicalLevel(message.defaultLevel),
    compression: message.compression && parseCompression(message.compression),
  });
  switch (action) {
    case 'create':
    case 'create-serial':
    case 'create-siblings': {
      const mode = action === 'create' ? 'lww' : modeOf(action.slice('create-'.length));
      const isRequested = Object.keys(replication).length > 0;
      // A TTL or limit of zero means off only in an alter. Here it stays, and is out of range.
      const { defaultTtlMs, limit, keyLimit } = message;
      const namespace = {
        name,
        mode,
        ...(home === undefined ? {} : { home }),
        replication: isRequested ? replication : undefined,
        ...newOptions(mode, { ...edits, defaultTtlMs, limit, keyLimit }),
      } as const;
      return { action: 'create', namespace };
    }
    case 'alter':
      return { action, name, ...edits };
    case 'drop':
      return { action, name };
    default:
      throw badUsage(
        `unknown namespace action ${JSON.stringify(action)}: use create, alter, drop, create-serial, create-siblings`,
      );
  }
}

/** Reads a request's options without checking them. An empty text means that none is given. */
function editsOf(message: SentOptions): OptionEdits {
  return mapOptions((name) => {
    const { off } = NAMESPACE_OPTIONS[name];
    const value = message[name];
    if (value === undefined || value === '') return undefined;
    const isRemoved = typeof value === 'object' ? isOff(value) : value === off?.sent;
    return isRemoved ? off?.word : value;
  }) as OptionEdits;
}

/** Returns what a `ChangeNamespace` request needs: the fields decide, whatever suffix its action has. */
export function changeNeed(message: ChangeNamespaceRequest): Need {
  const action = plainAction(message);
  if (action !== 'alter') return operating(action === 'drop' ? message.name : undefined);
  const { limit, keyLimit } = editsOf(message);
  return { ...operating(message.name), limits: { limit, keyLimit } };
}

/** Whether a limit of a `ChangeNamespace` request removes the limit. */
export function isOff(limit: RateLimit): boolean {
  return limit.count === 0 && limit.periodMs === 0;
}
