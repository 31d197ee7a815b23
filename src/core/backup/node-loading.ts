import { KvError } from '../errors.js';

/** How far a node has come with its part of a restore by node. */
export interface LoadProgress {
  readonly job: string;
  readonly node: string;
  readonly backup: string;
  readonly step: string;
  /** The share and the estimate are those of the step. */
  readonly share: number;
  readonly leftMs?: number | undefined;
  /** The name of the new cluster, and the id that this node proposes. */
  readonly cluster?: string | undefined;
  readonly clusterId?: string | undefined;
}

/** A node that loads its part has no metadata yet and so serves no call. Its refusal carries the progress. */
export class NodeLoading extends KvError {
  readonly progress: LoadProgress;

  constructor(message: string, progress: LoadProgress) {
    super('KV_NOT_READY', message, { hints: [`kv job watch ${progress.job}`] });
    this.progress = progress;
  }
}
