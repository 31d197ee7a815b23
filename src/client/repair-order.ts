import type { RepairCall, RepairScope } from '../core/repair/repair-views.js';
import { bytesOf, type BytesLike } from './arguments.js';

/** A repair request as callers pass it: the scope's key may be a string. */
export type RepairOrder =
  | RepairCall
  | {
      readonly action: 'plan' | 'start';
      readonly scope: Omit<RepairScope, 'key'> & { readonly key?: BytesLike | undefined };
    };

/** Converts the scope's key to bytes. @throws TypeError for an unsupported key type */
export function repairCall(order: RepairOrder): RepairCall {
  if (!('scope' in order) || order.scope.key === undefined) return order as RepairCall;
  const scope = { ...order.scope, key: bytesOf('scope.key', order.scope.key) };
  return { ...order, scope };
}
