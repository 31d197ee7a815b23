import { nearest, shortened } from '../stdx/nearest.js';
import { parseLevel } from './consistency-level.js';
import { badUsage, KvError } from './errors.js';
import {
  NAMESPACE_MODES,
  type NamespaceMode,
  type NamespaceSpec,
} from './metadata/cluster-metadata.js';
import type { ClientRequest } from './operations.js';

type ModeSpec = Pick<NamespaceSpec, 'name' | 'mode' | 'home'>;

/** Parses the name of a mode. @throws KvError KV_USAGE */
export function parseMode(text: string): NamespaceMode {
  const mode = NAMESPACE_MODES.find((one) => one === text);
  if (mode !== undefined) return mode;
  const suggestion = nearest(text, NAMESPACE_MODES);
  const advice = suggestion === undefined ? '' : ` (did you mean ${suggestion}?)`;
  throw badUsage(
    `unknown mode ${JSON.stringify(shortened(text))}${advice}; the modes are ${NAMESPACE_MODES.join(', ')}`,
  );
}

/** The default level of a namespace that is created without one. */
export function defaultLevelOf(mode: NamespaceMode): string {
  return mode === 'serial' ? 'serial' : 'quorum';
}

/** Returns the error for a level that is unknown, or that the namespace's mode does not support. */
export function levelRefusal({ name, mode, home }: ModeSpec, level: string): KvError | undefined {
  const refuse = (why: string): KvError =>
    new KvError('KV_LEVEL_NOT_HERE', `level ${level} ${why}`);
  if (mode !== 'lww' && (level === 'serial' || level === 'local-serial')) {
    if (mode === 'siblings')
      return refuse(
        `needs a namespace in serial mode, but ${name} is in siblings mode; use quorum`,
      );
    if (level === 'serial' || home !== undefined) return undefined;
    return refuse(`needs a home data centre, but namespace ${name} has none; use serial`);
  }
  const counted = parseLevel(level);
  if (counted instanceof KvError) return counted;
  if (mode === 'serial')
    return refuse(`is not linearizable, and namespace ${name} is in serial mode; use serial`);
  if (mode === 'siblings' && counted === 'any')
    return refuse(`may reach no replica, and namespace ${name} is in siblings mode; use one`);
  return undefined;
}

export function snapshotModeRefusal({ name, mode }: ModeSpec): KvError | undefined {
  if (mode === 'serial') return undefined;
  return new KvError(
    'KV_WRONG_MODE',
    `a snapshot needs a namespace in serial mode, but ${name} is in ${mode} mode`,
  );
}

/** Returns the error for a request that the namespace's mode does not support. */
export function modeRefusal(namespace: ModeSpec, request: ClientRequest): KvError | undefined {
  const { name, mode } = namespace;
  if (request.kind === 'transact' && mode !== 'serial')
    return new KvError(
      'KV_WRONG_MODE',
      `conditions, additions, ids and transactions need a namespace in serial mode, but ${name} is in ${mode} mode`,
    );
  if (request.kind === 'snapshot') return snapshotModeRefusal(namespace);
  if (request.kind === 'put' || request.kind === 'delete') {
    if (request.context !== undefined && mode !== 'siblings')
      return new KvError(
        'KV_WRONG_MODE',
        `a context needs a namespace in siblings mode, but ${name} is in ${mode} mode`,
      );
    if (request.kind === 'delete' && request.context === undefined && mode === 'siblings')
      return new KvError(
        'KV_CONTEXT_INVALID',
        `namespace ${name} is in siblings mode, so a delete needs a context: read the key first`,
      );
  }
  // The replica plan checks the levels of lww, and caches the result.
  if (mode === 'lww' || request.level === '') return undefined;
  return levelRefusal(namespace, request.level);
}
