import { KvError } from '../../core/errors.js';

/** A backup could not be read although it may be intact, so the restore keeps its progress. */
export class BackupOutage extends KvError {}
