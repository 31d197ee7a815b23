import { KvError } from '../../../src/core/errors.js';
import type { Hello, MetaReply, MetaRequest } from '../../../src/core/messages.js';
import type { MetadataEntry } from '../../../src/core/metadata/cluster-metadata.js';
import { formatOf } from '../../../src/core/metadata/metadata-format.js';
import type { NodeEnv } from '../../../src/env/env.js';
import type { PeerHandler, PeerLink, Transport } from '../../../src/env/transport.js';
import type { ClusterObserver } from '../../../src/sim/sim-cluster.js';
import { delegatingLink } from './link-faults.js';

/** The wire versions and metadata format that an older node advertises. */
export type Known = Pick<Hello, 'wireMin' | 'wireMax' | 'format'>;

/** The previous version, from which test/unit/rpc/wire/wire-1 was recorded. */
export const VERSION_1: Known = { wireMin: 1, wireMax: 1, format: 3 };

/**
 * Makes the named nodes act as an older version. They advertise it and cannot read newer metadata.
 */
export function olderNodes(versions: ReadonlyMap<string, Known>): ClusterObserver {
  return {
    launched: ({ machine }, env) => {
      const known = versions.get(machine.name);
      return known === undefined ? env : olderEnv(env, known);
    },
    up: () => undefined,
    failed: () => undefined,
  };
}

function olderEnv(env: NodeEnv, known: Known): NodeEnv {
  const transport: Transport = {
    start: (handler, hello) => {
      env.transport.start(olderHandler(handler, known), () => {
        const { history: _, ...rest } = hello();
        return { ...rest, ...known };
      });
    },
    link: (address) => olderLink(env.transport.link(address), known),
    close: () => env.transport.close(),
  };
  return { ...env, transport };
}

function olderHandler(handler: PeerHandler, known: Known): PeerHandler {
  return {
    admit: (remote) => handler.admit(remote),
    data: (from, call, done) => {
      handler.data(from, call, done);
    },
    control: (from, request, remainingMs) => handler.control(from, request, remainingMs),
    repair: (from, request, remainingMs) => handler.repair(from, request, remainingMs),
    refused: (address, error) => {
      handler.refused(address, error);
    },
    meta: async (from, request, remainingMs) => {
      if ('entry' in request) read([request.entry], known);
      return await handler.meta(from, withoutNewFields(request), remainingMs);
    },
  };
}

function olderLink(link: PeerLink, known: Known): PeerLink {
  return {
    ...delegatingLink(link),
    meta: async (request, remainingMs) => {
      const reply: MetaReply = await link.meta(withoutNewFields(request), remainingMs);
      if (reply.kind === 'log') read(reply.entries, known, reply.snapshot?.minFormat);
      return reply;
    },
  };
}

/** Strips the fields that version 1 neither writes nor reads. */
function withoutNewFields(request: MetaRequest): MetaRequest {
  if (!('history' in request) && !('recovery' in request)) return request;
  const { history: _, ...rest } = request;
  if (!('recovery' in rest)) return rest;
  const { recovery: _recovery, ...older } = rest;
  return older;
}

/**
 * Rejects newer formats, as the older decoder does.
 * @throws KvError KV_FORMAT_UNKNOWN
 */
function read(entries: readonly MetadataEntry[], { format }: Known, snapshot = 1): void {
  const newest = Math.max(snapshot, ...entries.map(({ change }) => formatOf(change)));
  if (newest > format)
    throw new KvError('KV_FORMAT_UNKNOWN', `format ${newest}, but this version supports ${format}`);
}
