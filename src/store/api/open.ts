/** Opens a store, and runs and watches its background work. */

export { adoptLog, adoptNothing, type AdoptedLog } from '../adopted-log.js';
export { ClockLead } from '../clock-lead.js';
export { Sweeper } from '../expiry-sweeper.js';
export type { TreeVerdict } from '../hash-tree/tree-verifier.js';
export { LogDisk } from '../log/log-disk.js';
export { refuseUnreadable } from '../loss/check-tables.js';
export { LateTableDamage, noteLateDamage } from '../loss/late-damage.js';
export { openStore } from '../open-store.js';
export { PinnedSpaceWatch } from '../pinned-space.js';
export { Scrubber, type ScrubberParts } from '../scrub/scrubber.js';
export { recoverShard } from '../shard-recovery.js';
export { stallText, StallWatch } from '../stall-watch.js';
export { StorageJobs } from '../upkeep/storage-jobs.js';
