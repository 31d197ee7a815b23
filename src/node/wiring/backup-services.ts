import { badUsage, KvError } from '../../core/errors.js';
import { BackupService, type BackupEnv } from '../backup/backup-service.js';
import { registerScheduleMetrics } from '../backup/schedule-status.js';
import type { Recovery } from '../repair/recovery.js';
import type { NodeContext } from '../services.js';
import type { OpenedNode } from './open-node.js';
import type { SerialServices } from './serial-services.js';

interface BackupParts extends Pick<BackupEnv, 'forwarder' | 'metadataLog'> {
  readonly recovery: Pick<Recovery, 'isOver' | 'lostOnlyFrames'>;
  readonly serial: Pick<SerialServices, 'barrier'>;
}

/** Builds the backup service. Returns undefined on a node without access to backup directories. */
export function wireBackup(
  node: NodeContext,
  { store, hlc, options }: OpenedNode,
  { forwarder, metadataLog, recovery, serial }: BackupParts,
): BackupService | undefined {
  const files = options.backupFiles;
  if (files === undefined) return undefined;
  const upkeep = store.engine.logUpkeep();
  registerScheduleMetrics(node, () => node.metadata.current()?.metadata.backup);
  return new BackupService({
    ...node,
    log: node.log.child('backup'),
    files,
    forwarder,
    metadataLog,
    refusal: () => node.readiness.notReady() ?? clockSkewError(node),
    seal: (pending) => upkeep.seal(pending),
    beginSeal: () => upkeep.beginSeal(),
    clockMs: () => hlc.read().ms,
    barrier: serial.barrier,
    onLogDamage: (segment) => upkeep.markDamaged(segment),
    persistedHold: () => upkeep.persistedHold(),
    history: upkeep.history(),
    isWhole: () => recovery.lostOnlyFrames() && upkeep.isRebuildable(),
    unfit: () => {
      if (node.readiness.notReady() !== undefined) return 'is not ready';
      if (!recovery.isOver()) return 'is recovering from data loss';
      if (upkeep.isRebuildable()) return undefined;
      const waitsFor = store.engine.logFigures().migration?.waitsFor;
      if (waitsFor === undefined) return 'is rewriting a damaged log';
      return `is still moving its data into the record log${waitsFor && ` (waiting for ${waitsFor})`}`;
    },
  });
}

/** @throws KvError KV_USAGE on a node without access to backup directories */
export function requireBackups(backups: BackupService | undefined): BackupService {
  if (backups === undefined) throw badUsage('this node makes no backups');
  return backups;
}

/**
 * Returns an error if this node's clock is too far off to drive a backup. It would misdate the
 * backup, and start extra runs that expire good ones.
 */
function clockSkewError({ name, liveness, metadata }: NodeContext): KvError | undefined {
  const maxMs = metadata.current()?.metadata.settings.clockSkewMaxMs ?? Infinity;
  if (Math.abs(liveness.clockOffsetMs() ?? 0) < maxMs) return undefined;
  return new KvError(
    'KV_CLOCK_SKEW',
    `the clock of ${name} is wrong, so it cannot date a backup: correct it, or use another node`,
  );
}
