/** The minimum, maximum and increment of a rate, all in the same unit per second. */
export interface RateBounds {
  readonly least: number;
  readonly most: number;
  readonly step: number;
}

/**
 * Returns the rate after a success. Additive increase with multiplicative decrease (Chiu and Jain,
 * 1989) lets independent senders converge on a fair share of a receiver's capacity.
 */
export function raisedRate(rate: number, { most, step }: RateBounds): number {
  return Math.min(most, rate + step);
}

/** Returns the rate after an overload. */
export function loweredRate(rate: number, { least }: Pick<RateBounds, 'least'>): number {
  return Math.max(least, Math.floor(rate / 2));
}
