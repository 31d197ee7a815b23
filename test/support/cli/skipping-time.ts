import { onTestFinished, vi } from 'vitest';

/** Returns a function that lets a command's time pass, and says how much has passed. */
export function skippingTime(): (ms: number) => number {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs);
  onTestFinished(() => clock.mockRestore());
  return (ms) => (skippedMs += ms);
}
