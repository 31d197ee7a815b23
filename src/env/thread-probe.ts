/** What the system knows about the main thread's time. All figures are totals that only rise. */
export interface ThreadProbe {
  /** The time on a core, and the time spent waiting for one. */
  thread(): { readonly cpuMs: number; readonly waitMs: number };
  /** The time that a cgroup's quota withheld, and that a hypervisor took from a busy core. It is costly. */
  withheld(): { readonly throttledMs: number; readonly stolenMs: number };
  /** Reports each garbage collection soon after its end. Returns the function that stops that. */
  onCollection(seen: (startMs: number, lengthMs: number, isFull: boolean) => void): () => void;
}
