import { memoize } from '../../stdx/memoize.js';
import { nearest, quoted, shortened } from '../../stdx/nearest.js';
import { namesText } from '../../stdx/wording.js';
import { unfinishedRestore, versionOfRestore } from '../backup/restore-state.js';
import { badUsage, KvError } from '../errors.js';
import { checkFeedSettings } from '../feed/feed-state.js';
import { LIMITS } from '../limits.js';
import { defaultLevelOf, levelRefusal } from '../mode-rules.js';
import { checkLimits } from '../rate-limit.js';
import { graceOf } from '../repair/cut-offs.js';
import { type ClusterSettings } from '../settings.js';
import type {
  ChangeOf,
  ClusterMetadata,
  Namespace,
  NamespaceMode,
  NamespaceSpec,
} from './cluster-metadata.js';
import { isName, NAME_RULE } from './names.js';
import {
  editedOptions,
  optionsOf,
  type OptionEdits,
  type NamespaceOptions,
} from './namespace-options.js';
import { effectiveReplication, ringMembers } from './replication.js';
import { isLockName } from './restart-lease.js';

/** The namespace for requests that specify none. It always exists. */
export const DEFAULT_NAMESPACE: Namespace = {
  id: 1,
  name: 'default',
  mode: 'lww',
  replication: undefined,
  defaultTtlMs: undefined,
  defaultLevel: 'quorum',
};

/** Looks up a namespace by name. @throws KvError KV_NAMESPACE_UNKNOWN */
export function namespaceNamed<N extends Pick<Namespace, 'name'>>(
  namespaces: readonly N[],
  name: string,
): N {
  const found = namespaces.find((one) => one.name === name);
  if (found !== undefined) return found;
  throw unknownNamespace(
    namespaces.map((one) => one.name),
    name,
  );
}

/** Builds the error for a namespace that does not exist. */
export function unknownNamespace(all: readonly string[], name: string): KvError {
  const names = all.filter((one) => !isLockName(one));
  const near = nearest(name, names);
  const advice =
    near === undefined
      ? `the cluster has ${namesText(names, { max: 5, separator: ', ' })}`
      : `did you mean ${near}?`;
  return new KvError(
    'KV_NAMESPACE_UNKNOWN',
    `namespace ${shortened(name)} does not exist: ${advice}`,
  );
}

/** @throws KvError KV_USAGE */
export function checkNamespaceName(name: string): void {
  if (!isName(name) || !/^[A-Za-z0-9_]/.test(name) || name === '__proto__')
    throw badUsage(
      `namespace ${JSON.stringify(name)} is not a valid name: use ${NAME_RULE}, starting with a letter, a digit or _`,
    );
}

/** @throws KvError KV_USAGE */
export function parseCompression(text: string): 'snappy' | 'none' {
  if (text === 'snappy' || text === 'none') return text;
  throw badUsage(`unknown compression ${quoted(text)}: use snappy or none`);
}

/** The ids of the namespaces whose values are compressed. */
export const compressedIds = memoize(
  (namespaces: readonly Namespace[]): ReadonlySet<number> =>
    new Set(namespaces.filter((one) => one.compression !== undefined).map(({ id }) => id)),
);

/** Returns the options of a new namespace: the defaults of its mode, after the edits. */
export function newOptions(mode: NamespaceMode, edits: OptionEdits): NamespaceOptions {
  return editedOptions({ defaultTtlMs: undefined, defaultLevel: defaultLevelOf(mode) }, edits);
}

/**
 * Adds a namespace.
 * @throws KvError KV_NAMESPACE_EXISTS, KV_USAGE, KV_LEVEL_UNKNOWN, KV_LEVEL_NOT_HERE
 */
export function createNamespace(state: ClusterMetadata, spec: NamespaceSpec): ClusterMetadata {
  checkNamespaceName(spec.name);
  if (state.namespaces.some(({ name }) => name === spec.name))
    throw new KvError('KV_NAMESPACE_EXISTS', `namespace ${spec.name} already exists`);
  if (state.namespaces.length >= LIMITS.namespaces)
    throw badUsage(`the cluster has reached the limit of ${LIMITS.namespaces} namespaces`);
  checkDefaults(spec);
  checkReplication(state, spec);
  checkHome(state, spec);
  checkLevel(state, spec);
  const namespace: Namespace = { ...spec, id: state.epoch + 1, ...holdOfNew(state) };
  return { ...state, namespaces: [...state.namespaces, namespace] };
}

/** Entries from before metadata format 11 record no hold, and must give the same state when replayed. */
function holdsForRestores({ earlyPurgeSinceMs }: ClusterSettings): boolean {
  return earlyPurgeSinceMs !== undefined;
}

/** A new namespace may replace one that an unfinished restore has lost, so it waits for that restore. */
function holdOfNew({
  settings,
  namespaces,
}: ClusterMetadata): Pick<Namespace, 'cancelledRestoreMs'> {
  const running = namespaces.flatMap((one) => unfinishedRestore(one) ?? []);
  if (running.length === 0 || !holdsForRestores(settings)) return {};
  return { cancelledRestoreMs: Math.min(...running.map((one) => versionOfRestore(one).ms)) };
}

/**
 * Changes a namespace's options without affecting existing records.
 * @throws KvError as `createNamespace` does
 */
export function alterNamespace(
  state: ClusterMetadata,
  change: NamespaceOptions & Pick<Namespace, 'id'>,
): ClusterMetadata {
  const before = namespaceWithId(state, change.id);
  const kept = change.graceMs === before.graceMs ? before : withoutCancelledRestore(before);
  const after: Namespace = { ...kept, ...optionsOf(change) };
  checkDefaults(after);
  checkLevel(state, after);
  return { ...state, namespaces: state.namespaces.map((one) => (one === before ? after : one)) };
}

/**
 * Removes a namespace; its id is never reused.
 * @throws KvError KV_NAMESPACE_UNKNOWN, or KV_USAGE for the default namespace
 */
export function dropNamespace(state: ClusterMetadata, id: number): ClusterMetadata {
  const gone = namespaceWithId(state, id);
  if (gone.name === DEFAULT_NAMESPACE.name)
    throw badUsage('the default namespace cannot be dropped');
  return { ...state, namespaces: state.namespaces.filter((one) => one !== gone) };
}

/** Replaces the state of the namespaces' restore. @throws KvError KV_NAMESPACE_UNKNOWN */
export function setRestore(
  state: ClusterMetadata,
  { namespaceIds, restore }: ChangeOf<'set-restore'>,
): ClusterMetadata {
  const targets = new Set(namespaceIds.map((id) => namespaceWithId(state, id)));
  const changed = (namespace: Namespace): Namespace => {
    const next = { ...withoutCancelledRestore(namespace), restore };
    const cancelled = restore === undefined ? unfinishedRestore(namespace) : undefined;
    if (cancelled === undefined || !holdsForRestores(state.settings)) return next;
    return { ...next, cancelledRestoreMs: versionOfRestore(cancelled).ms };
  };
  const released = (namespace: Namespace): Namespace =>
    namespace.cancelledRestoreMs !== undefined &&
    restore?.missing.length === 0 &&
    namespace.cancelledRestoreMs === versionOfRestore(restore).ms
      ? withoutCancelledRestore(namespace)
      : namespace;
  const namespaces = state.namespaces.map((one) => (targets.has(one) ? changed : released)(one));
  return { ...state, namespaces };
}

/**
 * Replaces the settings. A cancelled restore can be resumed only while its grace period is the same,
 * because a shorter one may let a purge pass it.
 */
export function setSettings(state: ClusterMetadata, settings: ClusterSettings): ClusterMetadata {
  const ends = (one: Namespace): boolean =>
    one.cancelledRestoreMs !== undefined && graceOf(settings, one) !== graceOf(state.settings, one);
  if (!state.namespaces.some(ends)) return { ...state, settings };
  const namespaces = state.namespaces.map((one) =>
    ends(one) ? withoutCancelledRestore(one) : one,
  );
  return { ...state, settings, namespaces };
}

function withoutCancelledRestore({ cancelledRestoreMs: _, ...namespace }: Namespace): Namespace {
  return namespace;
}

/** @throws KvError KV_NAMESPACE_UNKNOWN */
export function namespaceWithId({ namespaces }: ClusterMetadata, id: number): Namespace {
  const found = namespaces.find((one) => one.id === id);
  if (found !== undefined) return found;
  throw new KvError('KV_NAMESPACE_UNKNOWN', `the namespace with id ${id} was dropped`);
}

function checkDefaults(spec: NamespaceSpec): void {
  const { defaultTtlMs, defaultLevel } = spec;
  checkLimits(spec);
  checkFeedSettings(spec);
  const refusal = levelRefusal(spec, defaultLevel);
  if (refusal !== undefined) throw refusal;
  if (defaultLevel === 'any')
    throw new KvError(
      'KV_LEVEL_NOT_HERE',
      'level any is for writes only, so it cannot be a namespace default',
    );
  if (defaultTtlMs === undefined) return;
  const isValidTtl = Number.isSafeInteger(defaultTtlMs) && defaultTtlMs > 0;
  if (!isValidTtl || defaultTtlMs > LIMITS.defaultTtlMaxMs)
    throw badUsage(`a default time to live of ${defaultTtlMs} ms is out of range`);
}

/** Rejects a default level that needs more replicas than the namespace is configured with. */
function checkLevel(
  state: ClusterMetadata,
  { name, replication, defaultLevel }: NamespaceSpec,
): void {
  const dcs = new Set(ringMembers(state).map(({ dc }) => dc)).size;
  const copies =
    replication === undefined
      ? dcs * state.settings.defaultReplicationFactor
      : Object.values(replication).reduce((sum, count) => sum + count, 0);
  const needed = defaultLevel === 'three' ? 3 : defaultLevel === 'two' ? 2 : 1;
  if (copies < needed)
    throw badUsage(
      `${name} has ${copies === 1 ? '1 replica' : `${copies} replicas`}: its default level cannot be ${defaultLevel}`,
    );
}

/** @throws KvError KV_USAGE for a missing or unknown data centre, or a factor out of range */
export function checkReplication(
  state: Pick<ClusterMetadata, 'members'>,
  { name, replication }: Pick<NamespaceSpec, 'name' | 'replication'>,
): void {
  if (replication === undefined) return;
  const dcs = [...new Set(ringMembers(state).map(({ dc }) => dc))].sort();
  const bad = (why: string): KvError => badUsage(`the replication of ${name} ${why}`);
  const entries = Object.entries(replication);
  if (entries.length === 0) throw bad('names no data centre');
  for (const [dc, copies] of entries) {
    if (!dcs.includes(dc))
      throw bad(`names an unknown data centre, ${dc}: the cluster has ${dcs.join(', ')}`);
    if (!Number.isInteger(copies) || copies < 1 || copies > LIMITS.replicationMax)
      throw bad(`asks for ${copies} replicas in ${dc}: use 1 to ${LIMITS.replicationMax}`);
  }
}

/** @throws KvError KV_USAGE unless the home, if any, holds replicas of a serial namespace */
export function checkHome(state: ClusterMetadata, spec: NamespaceSpec): void {
  const { name, mode, home } = spec;
  if (home === undefined) return;
  if (mode !== 'serial')
    throw badUsage(`a home data centre needs serial mode, but ${name} is in ${mode} mode`);
  const copies = Object.entries(effectiveReplication(state, spec));
  const dcs = copies.filter(([, count]) => count > 0).map(([dc]) => dc);
  if (!dcs.includes(home))
    throw badUsage(
      `${JSON.stringify(shortened(home))} cannot be the home of ${name}, because it holds no replicas: use ${dcs.sort().join(' or ')}`,
    );
}
