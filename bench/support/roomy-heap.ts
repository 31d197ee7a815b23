/**
 * A V8 flag for a client whose own pauses must not count as the nodes' latency. Without it, a small
 * heap that receives large values is collected every few seconds (ADR 0015).
 */
export const ROOMY_HEAP = '--heap-growing-percent=300';
