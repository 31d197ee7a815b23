/** Process information for diagnostics. */
export interface ProcessFacts {
  readonly pid: number;
  /** Version of Node.js, such as `26.15.1`. */
  readonly nodeVersion: string;
  /** Version of kv. */
  readonly release: string;
  rssBytes(): number;
  heapBytes(): number;
  /** The p99 event-loop delay in ms. A call resets the window once it is a minute old. */
  eventLoopDelayP99Ms(): number;
  /** The total time that the event loop has spent working instead of waiting. */
  loopBusyMs(): number;
}
