import type { RepairCall, RepairScope } from '../../core/repair/repair-views.js';
import { bytesOf, type BytesLike } from './arguments.js';

/** A repair request as callers pass it: the scope's key may be a string. */
export type RepairInput =
  | RepairCall
  | {
      readonly action: 'plan' | 'start';
      readonly scope: Omit<RepairScope, 'key'> & { readonly key?: BytesLike | undefined };
    };

/** Converts the scope's key to bytes. @throws TypeError for an unsupported key type */
export function repairCall(input: RepairInput): RepairCall {
  if (!('scope' in input) || input.scope.key === undefined) return input as RepairCall;
  const scope = { ...input.scope, key: bytesOf('scope.key', input.scope.key) };
  return { ...input, scope };
}
