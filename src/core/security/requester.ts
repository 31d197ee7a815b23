import type { KvError } from '../errors.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { authorizeNeed, type Need } from './authorize.js';
import { authorOf, type Caller } from './caller.js';
import type { Author } from './security-state.js';

/**
 * The caller of a metadata change. The node that admitted the call may have been behind, so the
 * proposer checks the right again against the state that each entry would apply to.
 */
export interface Requester {
  /** Absent for a node that asks to join. */
  readonly author?: Author | undefined;
  /** Returns the error to reply with, or undefined if this state permits the request. */
  refusalAt(state: ClusterMetadata): KvError | undefined;
}

/** A client whose call has passed its access rule. */
export interface AdmittedCaller extends Requester {
  readonly caller: Caller;
}

/** Binds a caller to the permission that its call needs. */
export function admittedCaller(caller: Caller, need: Need): AdmittedCaller {
  return {
    caller,
    get author() {
      return authorOf(caller);
    },
    refusalAt: (state) => authorizeNeed(caller.at(state), need),
  };
}
