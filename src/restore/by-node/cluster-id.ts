import type { BackupSummary } from '../../core/backup/manifest.js';
import { unfinishedByNode } from '../../core/backup/restore-state.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { SECURITY_STAGES, stageOf } from '../../core/security/security-state.js';
import type { Random } from '../../env/random.js';
import { hex32, utf8Encode } from '../../stdx/bytes.js';
import { hash64 } from '../../stdx/hash64.js';

// The id of a restored cluster has eight digits that name the backup, 31 random bits, and one bit
// that says whether the cluster is secured. Release 0.6.0 derives the second half from the options.

const HALF = 8;

export function idOf(text: string): string {
  const { hi, lo } = hash64(utf8Encode(text), { hi: 0, lo: 0 });
  return hex32(hi) + hex32(lo);
}

/** Whether a cluster was restored by node from this backup. It needs no access to the backup. */
export function isRestoredFrom(clusterId: string, backupId: string): boolean {
  return clusterId.startsWith(idOf(backupId).slice(0, HALF));
}

/** Returns the id that release 0.6.0 gives to every restore of a backup under one name and stage. */
export function derivedId({ id, metadata }: BackupSummary, name: string, stage?: string): string {
  return idOf(id).slice(0, HALF) + derivedHalf(metadata.clusterId, name, stage);
}

function derivedHalf(originalId: string, clusterName: string, stage: string | undefined): string {
  return idOf(`${originalId} ${clusterName} ${stage ?? ''}`).slice(0, HALF);
}

/** Whether release 0.6.0 restored this cluster, so that another one may have the same ids. */
export function hasDerivedId({
  clusterId,
  clusterName,
  recoveries = [],
}: ClusterMetadata): boolean {
  return recoveries.some(({ id }) =>
    ['', ...SECURITY_STAGES].some((stage) =>
      clusterId.endsWith(derivedHalf(id, clusterName, stage)),
    ),
  );
}

/** Draws an id for the cluster whose first metadata is `state`. */
export function drawClusterId(state: ClusterMetadata, random: Random): string {
  const own = 2 * (random.nextU32() >>> 1) + securedBit(state);
  return state.clusterId.slice(0, HALF) + hex32(own);
}

/** Whether an id may belong to a cluster with this first metadata. The caller compares the names. */
export function fitsRestore(state: ClusterMetadata, clusterId: string): boolean {
  if (!/^[0-9a-f]{16}$/.test(clusterId) || !clusterId.startsWith(state.clusterId.slice(0, HALF)))
    return false;
  const { clusterName, security, recoveries } = state;
  if (clusterId.endsWith(derivedHalf(recoveries?.at(-1)?.id ?? '', clusterName, security?.stage)))
    return true;
  const bit = Number.parseInt(clusterId.slice(HALF), 16) % 2;
  return bit === securedBit(state) && !hasDerivedId({ ...state, clusterId });
}

function securedBit(state: ClusterMetadata): number {
  return Number(stageOf(state) !== 'off');
}

/** Whether this is the first metadata of a restore, so that no entry has fixed its ids yet. */
export function isUnagreed(state: ClusterMetadata): boolean {
  const isFirst = state.epoch === state.recoveries?.at(-1)?.epoch;
  return isFirst && state.epoch === state.placementEpoch && unfinishedByNode(state) !== undefined;
}
