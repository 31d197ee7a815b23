import { KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { ownerQuorums, type OwnerQuorum } from '../../core/rebalance/owner-quorums.js';
import { tokenOf } from '../../core/ring/token.js';
import { formatVersion } from '../../core/version/version.js';
import { modeView } from '../../core/views/namespace-views.js';
import type { OwnersView, OwnerView } from '../../core/views/ring-views.js';
import { assert } from '../../stdx/assert.js';
import type { Inspection } from '../coordinator/inspect.js';
import { isServing, nameOf, shownState, type ViewContext } from '../reports/view-context.js';

/**
 * Returns a key's owners, whether a quorum is available and, if they were inspected, each owner's
 * record. While the key is moving, a write needs a quorum of both the old and the new owners. The
 * view shows the less available set, or on a tie the set that has complete data.
 */
export function ownersView(
  context: ViewContext,
  { key, namespace }: { readonly key: Uint8Array; readonly namespace: Namespace },
  inspections: ReadonlyMap<string, Inspection> | undefined,
): OwnersView {
  const token = tokenOf(key);
  const range = context.view.ring.rangeOf(token);
  const owners = context.view.ownersOf(namespace, token);
  const aliveOf = ({ nodeIds }: OwnerQuorum): number =>
    nodeIds.filter((id) => isServing(context, id)).length;
  const spare = (quorum: OwnerQuorum): number => aliveOf(quorum) - quorum.needed;
  const isRead = (quorum: OwnerQuorum): number => Number(quorum.owners === owners.read);
  const [worst] = ownerQuorums(context.view.metadata)(namespace, owners).toSorted(
    (a, b) => spare(a) - spare(b) || isRead(b) - isRead(a),
  );
  assert(worst !== undefined, 'every key has owners');
  const replicas = worst.owners;
  return {
    viewedFrom: nameOf(context, context.ownId),
    atMs: context.atMs,
    namespace: namespace.name,
    ...modeView(namespace),
    key,
    token,
    range: { start: range.start, end: range.end },
    quorum: worst.needed,
    alive: aliveOf(worst),
    replicas: replicas.map((id, i) => ({
      ...ownerView(context, { id, primary: i === 0 }, inspections),
      ...(namespace.mode === 'siblings' ? setOf(inspections?.get(id)) : {}),
    })),
  };
}

function ownerView(
  context: ViewContext,
  replica: { readonly id: string; readonly primary: boolean },
  inspections: ReadonlyMap<string, Inspection> | undefined,
): OwnerView {
  const member = context.view.metadata.members.find((one) => one.nodeId === replica.id);
  if (member === undefined)
    throw new KvError('KV_INTERNAL', `${replica.id} owns a range but is not a member`);
  return {
    node: member.name,
    rack: member.rack,
    role: replica.primary ? 'primary' : 'replica',
    state: shownState(member, context.stateOf(replica.id)),
    forMs: context.livenessOf(replica.id)?.forMs ?? 0,
    ...copyOf(inspections?.get(replica.id)),
  };
}

function setOf(inspection: Inspection | undefined): Pick<OwnerView, 'setChecksum'> {
  return { setChecksum: inspection?.kind === 'digest' ? inspection.digest?.checksum : undefined };
}

function copyOf(
  inspection: Inspection | undefined,
): Pick<OwnerView, 'copy' | 'sizeBytes' | 'version' | 'expiresAtMs' | 'error'> {
  const nothing = {
    sizeBytes: undefined,
    version: undefined,
    expiresAtMs: undefined,
    error: undefined,
  };
  if (inspection === undefined) return { copy: 'unknown', ...nothing };
  switch (inspection.kind) {
    case 'digest':
      if (inspection.digest === undefined) return { copy: 'missing', ...nothing };
      return {
        copy: inspection.digest.tombstone ? 'tombstone' : 'present',
        sizeBytes: inspection.digest.sizeBytes,
        version: formatVersion(inspection.digest.version),
        expiresAtMs: inspection.digest.expiresAtMs,
        error: undefined,
      };
    case 'corrupt':
      return { copy: 'corrupt', ...nothing };
    case 'failed':
      return {
        copy: 'unknown',
        ...nothing,
        error: { code: inspection.code, message: inspection.message },
      };
  }
}
