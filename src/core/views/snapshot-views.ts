/** An open snapshot, on one node or in the whole cluster. */
export interface SnapshotView {
  /** The id that `kv job` takes. */
  readonly id: string;
  readonly namespace: string;
  /** The moment that it shows, in Unix ms. */
  readonly timeMs: number;
  readonly ageMs: number;
  /** The replaced records that are kept for it. */
  readonly keptBytes: number;
}
