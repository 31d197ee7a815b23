import { formatDuration } from '../../stdx/duration.js';

/** What healing is doing, according to the node that decides. */
export interface HealingView {
  readonly afterMs: number;
  /** One of: idle, waiting, blocked, healing, unknown. */
  readonly state: string;
  /** The nodes that are down or being removed. */
  readonly nodes: readonly string[];
  /** When it will act, or why it will not. */
  readonly message: string;
  /** One word for the obstacle, if it is blocked. */
  readonly reason?: string | undefined;
  /** What is left of the wait, if it is waiting or blocked. */
  readonly dueInMs?: number | undefined;
}

/** Returns the line of the status and the dashboard. */
export function healingText({ afterMs, message }: HealingView): string {
  return `healing after ${formatDuration(afterMs)}: ${message}`;
}
