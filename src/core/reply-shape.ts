import { oneShape } from '../stdx/keep-shapes.js';
import type { DataReply } from './messages.js';
import type { Stamp } from './version/version.js';

/** Compiled code then survives the first rare reply, such as the `fenced` of a ring change. */
export const shapedReply = oneShape<DataReply>(() => ({
  kind: undefined,
  stamp: undefined,
  record: undefined,
  digest: undefined,
  expiredMs: undefined,
  isNew: undefined,
  isRecovering: undefined,
  version: undefined,
  body: undefined,
  epoch: undefined,
  code: undefined,
  message: undefined,
}));

/** Returns the replica's clock, if the reply carries it. A shaped reply has the field either way. */
export function stampIn(reply: DataReply): Stamp | undefined {
  return 'stamp' in reply ? reply.stamp : undefined;
}
