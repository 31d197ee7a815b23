import type { ReadResult, WriteResult } from '../../client/client.js';
import type { GetResult } from '../../client/get-result.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import { formatVersion } from '../../core/version/version.js';
import { silentObservers, type GossipView } from '../../core/views/gossip-views.js';
import { hintsByTarget, repairMarks, unlistedHints } from '../../core/views/hint-backlog.js';
import type { NodeDetailView, NodeView } from '../../core/views/node-views.js';
import { livenessAt } from '../../core/views/packed-liveness.js';
import type { OwnersView, RingView } from '../../core/views/ring-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { encodeKey, encodeValue, type KeyEncoding } from '../../host/key-encoding.js';
import type { PlannedRingView } from '../ring/show-view.js';
import { missingWarnings, type Facts, type MissingPart, type Warning } from './envelope.js';

/** Builds the JSON for one key of `get` or `exists`. Includes `value` only on request. */
export function readItem(
  key: Uint8Array,
  encoding: KeyEncoding,
  read: { readonly result: ReadResult; readonly withValue: boolean },
): object {
  const { result, withValue } = read;
  const named = encodeKey(key, encoding);
  return {
    key: named.text,
    encoding: named.encoding,
    found: result.found,
    ...(withValue && result.value !== undefined ? encodeValue(result.value) : {}),
    version: result.version === undefined ? undefined : formatVersion(result.version),
    expiresAt:
      result.expiresAtMs === undefined ? undefined : new Date(result.expiresAtMs).toISOString(),
    context: result.context?.toHex(),
    ageMs: result.ageMs,
    coordinator: result.coordinator,
    tookMs: result.tookMs,
    trace: result.trace,
  };
}

/** Builds the JSON for one key of `get`. A key with several siblings has no single `value`. */
export function getItem(key: Uint8Array, encoding: KeyEncoding, result: GetResult): object {
  const { values, context } = result;
  const item = readItem(key, encoding, { result, withValue: values.length === 1 });
  if (context === undefined) return item;
  const siblings = values.map(({ value, version, expiresAtMs }) => ({
    ...encodeValue(value),
    version: version && formatVersion(version),
    expiresAt: expiresAtMs === undefined ? undefined : new Date(expiresAtMs).toISOString(),
  }));
  return { ...item, siblings };
}

/** Builds the JSON for one key of `put` or `delete`. */
export function writtenItem(key: Uint8Array, encoding: KeyEncoding, result: WriteResult): object {
  const named = encodeKey(key, encoding);
  return {
    key: named.text,
    encoding: named.encoding,
    version: formatVersion(result.version),
    overwrittenBy: result.overwrittenBy && formatVersion(result.overwrittenBy),
    context: result.context?.toHex(),
    acks: result.acks,
    coordinator: result.coordinator,
    tookMs: result.tookMs,
    trace: result.trace,
  };
}

/** Returns the distinct warnings of a set of writes. */
export function writeWarnings(results: readonly WriteResult[]): readonly Warning[] {
  const codes = new Map<string, string>();
  for (const { warnings, warningCodes = [] } of results)
    for (const [at, code] of warningCodes.entries()) codes.set(warnings[at] ?? '', code);
  return [...codes].map(([message, code]) => ({ code, message }));
}

export function statusFacts(view: StatusView): Facts {
  return {
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    atMs: view.atMs,
    result: view,
    warnings: view.alerts.map(({ code, node, message }) => ({
      code,
      message: node === undefined ? message : `${node} ${message}`,
    })),
    partial: missingParts(view.nodes),
  };
}

export function nodeListFacts(view: StatusView): Facts {
  return { ...statusFacts(view), result: { nodes: view.nodes }, warnings: [] };
}

export function nodeDetailFacts(view: NodeDetailView): Facts {
  return {
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: view,
    partial: missingParts([view.node]),
  };
}

export function ringFacts(view: RingView, pending: PlannedRingView | undefined): Facts {
  const { cluster, viewedFrom } = view;
  return { cluster, viewedFrom, result: { ...view, pending: pending ?? null } };
}

export function ownersFacts(view: OwnersView, encoding: KeyEncoding): Facts {
  const named = encodeKey(view.key, encoding);
  return {
    viewedFrom: view.viewedFrom,
    result: { ...view, key: named.text, encoding: named.encoding },
    partial: view.replicas.flatMap(({ node, error }) =>
      error === undefined ? [] : [{ node, error }],
    ),
  };
}

export function gossipFacts(view: GossipView): Facts {
  return {
    viewedFrom: view.viewedFrom,
    result: {
      ...view,
      nodes: view.nodes.map(({ heartbeatAgeMs, roundTripMs, ...node }) => ({
        ...node,
        ageMs: heartbeatAgeMs,
        rttMs: roundTripMs,
      })),
      groups: groupItems(view),
    },
  };
}

export function gossipMatrixFacts(view: GossipView): Facts {
  return {
    viewedFrom: view.viewedFrom,
    result: {
      // An explicit null distinguishes a node that did not reply from one that sees no peers.
      observers: view.observers.map(({ node, sees }) => ({ node, sees: sees ?? null })),
      groups: groupItems(view),
      brokenLinks: view.brokenLinks,
    },
    partial: silentObservers(view).map((node) => ({ node, error: NO_RESPONSE })),
  };
}

/** Builds the JSON for a large cluster's groups of nodes with the same view. */
function groupItems({ nodes, groups }: GossipView): readonly object[] | undefined {
  return groups?.map(({ observers, liveness }) => {
    const inState = (state: string): readonly string[] =>
      nodes.filter((_, at) => livenessAt(liveness, at) === state).map(({ name }) => name);
    return { observers, suspect: inState('suspect'), down: inState('down') };
  });
}

export function hintsFacts(view: StatusView): Facts {
  // Hints stored on unreachable nodes are not counted.
  const missing = silentParts(view);
  return {
    ...statusFacts(view),
    result: {
      targets: hintsByTarget(view),
      unlisted: unlistedHints(view),
      repairMarkedSlots: repairMarks(view),
    },
    warnings: missingWarnings(missing),
    partial: missing,
  };
}

/** Returns the active streams and their rate limit. */
export function streamsFacts(view: StatusView, streams: readonly object[]): Facts {
  const missing = silentParts(view);
  const { plan } = view;
  return {
    ...statusFacts(view),
    result: {
      job: plan && jobOf(plan),
      limitBytesPerSecond: view.streamBytesPerSecond,
      streams,
    },
    warnings: missingWarnings(missing),
    partial: missing,
  };
}

const NO_RESPONSE = { code: 'KV_UNREACHABLE', message: 'no response' };

/** Returns the nodes that sent no report. */
function silentParts({ nodes }: StatusView): readonly MissingPart[] {
  return nodes.flatMap(({ name, report, error }) =>
    report === undefined ? [{ node: name, error: error ?? NO_RESPONSE }] : [],
  );
}

function missingParts(nodes: readonly NodeView[]): readonly MissingPart[] {
  return nodes.flatMap(({ name, error }) => (error === undefined ? [] : [{ node: name, error }]));
}
