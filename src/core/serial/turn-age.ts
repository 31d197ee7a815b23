import { LIMITS } from '../limits.js';
import { LOGICAL_MAX } from '../version/hlc.js';
import type { Version } from '../version/version.js';

/** Marks the name of a turn whose time is a node's. Any other name may have a client's time. */
const KEPT = LOGICAL_MAX;

/** Returns the name of the turns that follow a lost one, which a node granted at `grantedMs`. */
export function nameAfterLoss(name: Version, grantedMs: number): Version {
  return name.logical === KEPT ? name : { ...name, ms: Math.floor(grantedMs), logical: KEPT };
}

/** Returns the age that a call keeps once it has lost a turn, so that it is the oldest sooner or later. */
export function keptAgeOf(name: Version): Version | undefined {
  return name.logical === KEPT ? withHeadStart(name) : undefined;
}

/** A commit must be older than the calls that wait for its turn, because they may hold its other keys. */
export function withHeadStart(age: Version): Version {
  return { ...age, ms: Math.max(0, age.ms - LIMITS.clientTotalMs) };
}
