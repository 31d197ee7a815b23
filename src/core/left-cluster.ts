import { KvError } from './errors.js';

/**
 * Stops a node that has left through a plan. This is not a failure; the identity is simply retired.
 */
export class LeftCluster extends KvError {
  constructor(name: string, cluster: string) {
    super(
      'KV_IDENTITY_REMOVED',
      `${name} has left cluster ${cluster}: the other nodes have all its data, and you can delete its directory`,
    );
    this.name = 'LeftCluster';
  }
}
