import type { Random } from '../../env/random.js';
import type { NetworkOptions } from '../network.js';

/** Each link has a latency of its own, with a tail: one message in a hundred takes up to 20 ms more. */
export function networkOf(random: Random): NetworkOptions {
  const bases = new Map<string, Map<string, number>>();
  const baseOf = (from: string, to: string): number => {
    const known = bases.get(from) ?? new Map<string, number>();
    if (known.size === 0) bases.set(from, known);
    const baseMs = known.get(to) ?? 0.1 + random.nextFloat() * 1.4;
    if (!known.has(to)) known.set(to, baseMs);
    return baseMs;
  };
  return {
    latencyMs: (from, to) => {
      const lot = random.nextFloat();
      const jitter = 1 + lot * lot * 2;
      const tailMs = lot > 0.99 ? random.nextFloat() * 20 : 0;
      return baseOf(from, to) * jitter + tailMs;
    },
    loss: () => 0,
  };
}

/** A step of a disk takes less than a millisecond, but for one in two hundred. */
export function diskMs(random: Random): number {
  const lot = random.nextFloat();
  return lot > 0.995 ? random.nextFloat() * 30 : 0.05 + lot * 0.5;
}
