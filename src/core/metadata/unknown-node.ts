import { nearest } from '../../stdx/nearest.js';
import { badUsage, type KvError } from '../errors.js';

/** The largest cluster whose nodes are all listed in the error. */
const MAX_LISTED = 16;

/**
 * Builds the error for an unknown node name. It lists the nodes, or suggests the closest name in a
 * large cluster.
 */
export function unknownNode(name: string, names: readonly string[]): KvError {
  return badUsage(`node ${name} does not exist: ${adviceFor(name, names)}`, {
    hints: names.length <= MAX_LISTED ? [] : ['kv node list'],
  });
}

function adviceFor(name: string, names: readonly string[]): string {
  if (names.length <= MAX_LISTED) return `the cluster has ${names.join(', ')}`;
  const near = nearest(name, names);
  const likely = near === undefined ? '' : `did you mean ${near}? `;
  return `${likely}the cluster has ${names.length} nodes`;
}
