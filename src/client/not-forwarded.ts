import { KvError } from '../core/errors.js';

/** A node did not pass a call on, and the node that it was meant for was not asked: another way to it may be tried. */
export class NotForwarded extends KvError {
  /** True when the node that should have passed it on works, and only cannot pass on this call: it can still be asked for itself. */
  readonly isSound: boolean;

  constructor(reason: KvError, { isSound }: { readonly isSound: boolean }) {
    const { code, message, hints } = reason;
    super(code, message, { hints, cause: reason });
    this.isSound = isSound;
  }
}
