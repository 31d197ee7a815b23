import { KvError } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import { pause } from '../../env/pause.js';
import { BackupService, type BackupEnv } from '../backup/backup-service.js';
import { registerScheduleMetrics } from '../backup/schedule-status.js';
import type { Recovery } from '../repair/recovery.js';
import type { LivenessService } from '../services.js';
import type { NodeResources } from './node-resources.js';
import type { SerialServices } from './serial-services.js';

interface BackupParts extends Pick<BackupEnv, 'metadata' | 'peers' | 'forwarder' | 'clients'> {
  readonly liveness: Pick<LivenessService, 'stateOf' | 'clockOffsetMs'>;
  readonly recovery: () => Pick<Recovery, 'isOver'>;
  readonly serial: Pick<SerialServices, 'handover'>;
}

/** Builds the backup service. Returns undefined on a node without access to backup directories. */
export function wireBackup(
  resources: NodeResources,
  parts: BackupParts,
): BackupService | undefined {
  const { env, directory, store, backupFiles: files } = resources;
  if (files === undefined) return undefined;
  const upkeep = store.engine.logUpkeep();
  registerScheduleMetrics(env, () => parts.metadata.current()?.metadata.backup);
  return new BackupService({
    ...parts,
    ...resources,
    files,
    ownId: directory.nodeId,
    name: directory.name,
    clock: env.clock,
    log: env.log.child('backup'),
    audit: env.audit,
    refusal: () => resources.readiness.notReady() ?? skewOf(directory.name, parts),
    dataDisk: env.disk,
    seal: () => upkeep.seal(),
    persistedHold: () => upkeep.persistedHold(),
    unfit: () => {
      if (resources.readiness.notReady() !== undefined) return 'is not ready';
      if (!parts.recovery().isOver()) return 'is recovering from data loss';
      if (upkeep.isRebuildable()) return undefined;
      const waitsFor = store.engine.logFigures().migration?.waitsFor;
      if (waitsFor === undefined) return 'is rewriting a damaged log';
      return `is still moving its data into the record log${waitsFor && ` (waiting for ${waitsFor})`}`;
    },
    settle: lazySettle(resources, parts),
  });
}

/** A wrong clock would misdate a backup, and start extra runs that expire good backups. */
function skewOf(name: string, { liveness, metadata }: BackupParts): KvError | undefined {
  const maxMs = metadata.current()?.metadata.settings.clockSkewMaxMs ?? Infinity;
  if (Math.abs(liveness.clockOffsetMs() ?? 0) < maxMs) return undefined;
  return new KvError(
    'KV_CLOCK_SKEW',
    `the clock of ${name} is wrong, so it cannot date a backup: correct it, or use another node`,
  );
}

/** Settles as a repair does before a purge: without fencing ballots or copying state. */
function lazySettle(
  { tasks }: NodeResources,
  { serial, metadata }: BackupParts,
): BackupEnv['settle'] {
  return (namespace: Namespace, partners: readonly NodeId[]) =>
    serial
      .handover({
        epoch: metadata.current()?.metadata.epoch ?? 0,
        namespace: namespace.id,
        runs: [{ from: 0, to: SLOT_COUNT }],
        partners,
        isWhole: false,
        isTransfer: false,
        isPurge: true,
        checkpoint: () => tasks.signal.throwIfAborted(),
        pause: (delayMs) => tasks.pause(delayMs),
        pace: () => Promise.resolve(),
      })
      .finishOpen([]);
}
