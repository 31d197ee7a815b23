import { formatDuration } from '../../stdx/duration.js';

/** What healing is doing, according to the node that decides. */
export interface HealingView {
  readonly afterMs: number;
  /** One of: idle, waiting, blocked, healing, unknown. */
  readonly state: string;
  /** The nodes that are down or being removed. */
  readonly nodes: readonly string[];
  /** When healing will act, or why it will not. */
  readonly message: string;
  /** One word for the obstacle, if healing is blocked. */
  readonly reason?: string | undefined;
  /** What is left of `afterMs`, if healing is waiting or blocked. */
  readonly dueInMs?: number | undefined;
}

/** Returns the line about healing that the status and the dashboard show. */
export function healingText({ afterMs, message }: HealingView): string {
  return `healing after ${formatDuration(afterMs)}: ${message}`;
}
