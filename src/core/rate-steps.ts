/** The minimum, maximum and increment of a rate, all in the same unit per second. */
export interface RateBounds {
  readonly min: number;
  readonly max: number;
  readonly step: number;
}

/**
 * Returns the rate after a success. Additive increase with multiplicative decrease (Chiu and Jain,
 * 1989) lets independent senders converge on a fair share of a receiver's capacity.
 */
export function raisedRate(rate: number, { max, step }: RateBounds): number {
  return Math.min(max, rate + step);
}

/** Returns the rate after an overload. */
export function loweredRate(rate: number, { min }: Pick<RateBounds, 'min'>): number {
  return Math.max(min, Math.floor(rate / 2));
}
