import type { NodeDescriptor } from './cluster-metadata.js';
import { count, objectOf, text, type Read } from './json-reader.js';

/** The fields of a node descriptor. A member has more. */
export const NODE_FIELDS = {
  nodeId: text,
  name: text,
  host: text,
  rack: text,
  dc: text,
  addresses: objectOf({ host: text, clientPort: count, peerPort: count, httpPort: count }),
  release: text,
};

export const readNode: Read<NodeDescriptor> = objectOf(NODE_FIELDS);
