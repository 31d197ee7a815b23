import { KvError } from '../core/errors.js';

/** A connection refuses an operation by itself, since too much waits for the node: the node has not answered anything. */
export class QueueFull extends KvError {
  constructor() {
    super('KV_OVERLOADED', 'the queue to the node is full');
  }
}
