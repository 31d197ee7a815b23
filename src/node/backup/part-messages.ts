import { checkOrder, readOrder, type BackupOrder } from '../../core/backup/backup-order.js';
import { isBackupId } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { JsonReader } from '../../core/metadata/json-reader.js';
import type { PartProgress } from '../../core/views/backup-views.js';
import type { Retention } from '../../env/backup-files.js';
import { utf8Encode } from '../../stdx/bytes.js';

/**
 * Steps travel between nodes as admin calls with this method name. An older node refuses an unknown
 * method, whereas an unknown kind of request would make it drop the connection.
 */
export const PART_METHOD = 'BackupPart';

/** One step of a node's part in a backup. */
export type PartRequest = { readonly id: string } & (
  | { readonly step: 'prepare'; readonly driver: NodeId; readonly order: BackupOrder }
  | { readonly step: 'seal'; readonly placementEpoch: number }
  /** `outline` is an encoded manifest without segments. */
  | { readonly step: 'store'; readonly outline: string }
  | { readonly step: 'poll' | 'commit' | 'abort' }
  /** `keptFromMs` is the highest that any node replied, for each directory of the order. */
  | {
      readonly step: 'prune';
      readonly retention: Retention;
      readonly keptFromMs?: readonly number[] | undefined;
    }
);

/** The state of a node's part, which is the reply to every step. */
export interface PartReply extends PartProgress {
  /** Why the node's log cannot be backed up, worded to follow its name. */
  readonly unfit?: string | undefined;
  readonly sealedAtMs: number;
  readonly segments: number;
  readonly bytes: number;
  readonly isStored: boolean;
  /** After pruning, for each directory: older backups have expired. Absent from older nodes. */
  readonly keptFromMs?: readonly number[] | undefined;
}

export const NOTHING_YET: PartReply = {
  sealedAtMs: 0,
  segments: 0,
  bytes: 0,
  linkedBytes: 0,
  copiedBytes: 0,
  reusedBytes: 0,
  isStored: false,
};

const STEPS = ['prepare', 'seal', 'store', 'poll', 'commit', 'abort', 'prune'] as const;

export function encodePartMessage(message: PartRequest | PartReply): Uint8Array {
  return utf8Encode(canonicalJson(message));
}

/** @throws KvError KV_FORMAT_UNKNOWN, KV_USAGE */
export function decodePartRequest(bytes: Uint8Array): PartRequest {
  const reader = JsonReader.parse(bytes, 'backup step');
  const id = reader.field('id').text();
  if (!isBackupId(id)) throw new KvError('KV_USAGE', `${JSON.stringify(id)} is not a backup id`);
  const step = reader.field('step').oneOf(STEPS);
  switch (step) {
    case 'prepare': {
      const order = readOrder(reader.field('order'));
      checkOrder(order);
      return { id, step, order, driver: reader.field('driver').text() };
    }
    case 'seal':
      return { id, step, placementEpoch: reader.field('placementEpoch').count() };
    case 'store':
      return { id, step, outline: reader.field('outline').text(LIMITS.grpcReceiveBytes) };
    case 'prune': {
      const { keep, kept } = reader.field('retention').object(['keep', 'kept']);
      return {
        id,
        step,
        retention: { keep: keep.count(), kept: kept.list((item) => item.text()) },
        keptFromMs: readKeptFrom(reader),
      };
    }
    case 'poll':
    case 'commit':
    case 'abort':
      return { id, step };
  }
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function decodePartReply(bytes: Uint8Array): PartReply {
  const reader = JsonReader.parse(bytes, 'backup reply');
  const count = (name: keyof PartReply): number => reader.field(name).count();
  return {
    unfit: reader.field('unfit').optional((item) => item.text()),
    sealedAtMs: count('sealedAtMs'),
    segments: count('segments'),
    bytes: count('bytes'),
    linkedBytes: count('linkedBytes'),
    copiedBytes: count('copiedBytes'),
    reusedBytes: count('reusedBytes'),
    isStored: reader.field('isStored').flag(),
    keptFromMs: readKeptFrom(reader),
  };
}

function readKeptFrom(reader: JsonReader): readonly number[] | undefined {
  return reader.field('keptFromMs').optional((times) => times.list((item) => item.count()));
}
