import type { DescribeView } from '../../core/views/describe-views.js';
import type { OwnersView, RingView } from '../../core/views/ring-views.js';
import type {
  DescribeResponse,
  OwnersResponse,
  RingResponse,
} from '../../generated/kv/v1/admin.js';
import { livenessOf, membershipOf, shownStateOf } from './report-message.js';
import { required } from './required.js';
import { wordOf } from './words.js';

const roleOf = wordOf('primary', 'replica');
const copyOf = wordOf('present', 'tombstone', 'missing', 'corrupt', 'unknown');

/** Parses a `Describe` response. @throws BadFrame if it is invalid */
export function describeFromMessage(message: DescribeResponse): DescribeView {
  return {
    ...message,
    namespaces: [...message.namespaces],
    nodes: message.nodes.map((node) => ({
      ...node,
      membership: membershipOf(node.membership),
      liveness: livenessOf(node.liveness),
    })),
  };
}

/** Parses a `Ring` response. @throws BadFrame if it is invalid */
export function ringFromMessage(message: RingResponse): RingView {
  return {
    ...message,
    nodes: message.nodes.map((node) => ({ ...node, state: shownStateOf(node.state) })),
    replicaSets: required(message.replicaSets),
  };
}

/** Parses an `Owners` response. @throws BadFrame if it is invalid */
export function ownersFromMessage(message: OwnersResponse): OwnersView {
  return {
    ...message,
    range: required(message.range),
    replicas: message.replicas.map((owner) => ({
      ...owner,
      role: roleOf(owner.role),
      state: shownStateOf(owner.state),
      copy: copyOf(owner.copy),
    })),
  };
}
