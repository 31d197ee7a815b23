import type { RepairCall, RepairScope } from '../core/views/repair-views.js';
import { bytesOf, type BytesLike } from './arguments.js';

/** What a program asks of the repairs of a node; the key of a scope may be a string. */
export type RepairOrder =
  | RepairCall
  | {
      readonly action: 'plan' | 'start';
      readonly scope: Omit<RepairScope, 'key'> & { readonly key?: BytesLike | undefined };
    };

/** The same with the key as bytes. @throws TypeError for a key of another type */
export function repairCall(order: RepairOrder): RepairCall {
  if (!('scope' in order) || order.scope.key === undefined) return order as RepairCall;
  const scope = { ...order.scope, key: bytesOf('scope.key', order.scope.key) };
  return { ...order, scope };
}
