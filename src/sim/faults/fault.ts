/**
 * A fault to inject. Nodes and clients have names such as `n1` and `c1`. Times are virtual
 * milliseconds, and rates are in [0, 1].
 */
export type Fault =
  /**
   * A crash, then a start after `forMs`. `lost` drops unsynced data like a power loss; `kept` lets
   * the in-flight batch through.
   */
  | {
      readonly kind: 'crash';
      readonly node: string;
      readonly forMs: number;
      readonly underWay: 'lost' | 'kept';
    }
  /** A graceful stop, then a start after `forMs`. */
  | { readonly kind: 'restart'; readonly node: string; readonly forMs: number }
  /** Pauses the event loop of a node or client. */
  | { readonly kind: 'pause'; readonly machine: string; readonly forMs: number }
  /**
   * Drops all traffic between sides. `one-way` drops only traffic from the first side to the
   * second. A data centre, such as `dc1`, stands for its clients and nodes, even those that join later.
   */
  | {
      readonly kind: 'partition';
      readonly sides: readonly (readonly string[])[];
      readonly direction: 'both' | 'one-way';
      readonly forMs: number;
    }
  /** Holds messages on these directed links and delivers them when the fault ends. */
  | {
      readonly kind: 'clog';
      readonly links: readonly (readonly [from: string, to: string])[];
      readonly forMs: number;
    }
  /** Degrades every link with loss, duplicates, multiplied latency and a bandwidth limit. */
  | {
      readonly kind: 'network';
      readonly loss: number;
      readonly duplicates: number;
      readonly latencyFactor: number;
      readonly bytesPerMs: number | undefined;
      readonly forMs: number;
    }
  /** Resets the connections between two nodes, cutting off in-flight messages. */
  | { readonly kind: 'reset'; readonly from: string; readonly to: string }
  | { readonly kind: 'clock-jump'; readonly machine: string; readonly byMs: number }
  /** Makes the machine's clocks run fast or slow from now on. */
  | { readonly kind: 'clock-drift'; readonly machine: string; readonly partsPerMillion: number }
  | {
      readonly kind: 'disk-slow';
      readonly node: string;
      readonly stepMs: number;
      readonly forMs: number;
    }
  /** Fails writes. After `forMs` the node restarts with a working disk. */
  | {
      readonly kind: 'disk-fail';
      readonly node: string;
      readonly how: 'write' | 'sync';
      readonly forMs: number;
    }
  /** Leaves too little free space for writes until `forMs` has passed. */
  | { readonly kind: 'disk-full'; readonly node: string; readonly forMs: number }
  /** A crash that loses the store. After `forMs` the node starts with `--accept-loss`. */
  | { readonly kind: 'lose-store'; readonly node: string; readonly forMs: number }
  /** A crash that flips a bit in the last durable frame of the log, then a start after `forMs`. */
  | { readonly kind: 'rot-tail'; readonly node: string; readonly forMs: number }
  /** No disk operation ends until `forMs` has passed. */
  | { readonly kind: 'disk-hang'; readonly node: string; readonly forMs: number }
  /** Flips a bit in one stored record. */
  | { readonly kind: 'rot'; readonly node: string }
  /**
   * Restarts the node from a disk image taken `ageMs` earlier, and again whenever it is refused.
   * Restores the current disk after `forMs`.
   */
  | {
      readonly kind: 'rollback';
      readonly node: string;
      readonly ageMs: number;
      readonly forMs: number;
    }
  /**
   * Restarts the node for good from an image taken `ageMs` earlier. `restore` gives
   * `--accept-rollback`. `copy` starts from a copy of the files, and gives it only after a refusal.
   */
  | { readonly kind: 'restore'; readonly node: string; readonly ageMs: number }
  | { readonly kind: 'copy'; readonly node: string; readonly ageMs: number }
  /**
   * Runs a second process from a copy of a running node's disk. After `forMs` the copy is
   * removed.
   */
  | { readonly kind: 'clone'; readonly node: string; readonly forMs: number }
  /** Starts a new node and commits its join, even while other nodes are down. */
  | { readonly kind: 'join' }
  /** For a few seconds, each `lww` client starts calls without waiting for earlier ones. */
  | { readonly kind: 'calls' }
  /** Reads the data of `kv status` and the dashboard from a random node. */
  | { readonly kind: 'status' };

/** A fault and its start time. */
export interface ScheduledFault {
  readonly atMs: number;
  readonly fault: Fault;
}
