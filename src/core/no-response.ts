import { KvError } from './errors.js';

/** A dial that got no response. Unlike a refused dial, it does not show that nothing listens. */
export class NoResponse extends KvError {
  constructor(message: string) {
    super('KV_UNREACHABLE', message, { reason: 'no-response' });
  }
}
