import { KvError } from '../errors.js';
import { LIMITS } from '../limits.js';
import { RING_SIZE, SLOT_SIZE, slotOf } from '../ring/token.js';
import type { ClusterMetadata, Member, NodeDescriptor } from './cluster-metadata.js';
import { MAX_ITEMS } from './json-reader.js';
import { isName, NAME_RULE } from './names.js';

const ID = /^[0-9a-f]{16}$/;
/** Cells of the filter that rules out most collisions between tokens. */
const FILTER_SIZE = 65_536;

/** Checks that a name is safe to display anywhere. @throws KvError KV_CONFIG_INVALID */
export function checkName(what: string, name: string): void {
  if (isName(name)) return;
  throw new KvError(
    'KV_CONFIG_INVALID',
    `${what} ${JSON.stringify(name)} is not a valid name: use ${NAME_RULE}`,
  );
}

/** Whether an id is 16 hex digits. */
export function isId(id: string): boolean {
  return ID.test(id);
}

/** Checks that an id is 16 hex digits. @throws KvError KV_CONFIG_INVALID */
export function checkId(what: string, id: string): void {
  if (!isId(id))
    throw new KvError('KV_CONFIG_INVALID', `${what} ${JSON.stringify(id)} is not 16 hex digits`);
}

/** Validates a node's id, name, location and addresses. @throws KvError KV_CONFIG_INVALID */
export function checkDescriptor(member: NodeDescriptor): void {
  checkId('node id', member.nodeId);
  checkName('node name', member.name);
  checkName('rack', member.rack);
  checkName('data centre', member.dc);
  if (member.host === '')
    throw new KvError('KV_CONFIG_INVALID', `the host of ${member.name} is empty`);
  const { host, clientPort, peerPort, httpPort } = member.addresses;
  if (host === '' || ![clientPort, peerPort, httpPort].every(isPort))
    throw new KvError(
      'KV_CONFIG_INVALID',
      `the addresses of ${member.name} have an invalid host or port`,
    );
}

/**
 * Checks that the member list, which includes removed members, stays decodable with one more.
 * @throws KvError KV_JOIN_REFUSED
 */
export function checkRoom({ members, clusterName }: ClusterMetadata): void {
  if (members.length < MAX_ITEMS) return;
  throw new KvError(
    'KV_JOIN_REFUSED',
    `cluster ${clusterName} has reached the limit of ${MAX_ITEMS} members, including removed ones: start a new cluster and move the data there`,
  );
}

/**
 * Checks that tokens are sorted, distinct, on slot boundaries and not owned by another member.
 * @throws KvError KV_CONFIG_INVALID
 */
export function checkTokens(tokens: readonly number[], members: readonly Member[]): void {
  const bad = (why: string): KvError => new KvError('KV_CONFIG_INVALID', `the token list ${why}`);
  if (tokens.length < LIMITS.vnodesMin || tokens.length > LIMITS.vnodesMax)
    throw bad(`has ${tokens.length} entries, but needs ${LIMITS.vnodesMin} to ${LIMITS.vnodesMax}`);
  let before = -1;
  for (const token of tokens) {
    if (!Number.isInteger(token) || token < 0 || token >= RING_SIZE || token % SLOT_SIZE !== 0)
      throw bad(`contains ${token}, which is not a slot boundary`);
    if (token <= before) throw bad('is unsorted or has duplicates');
    before = token;
  }
  // A filter of the new tokens avoids searching the list for each token of the ring. Every node
  // runs this check for each join, and again when it replays or trims the log.
  const isNew = new Uint8Array(FILTER_SIZE);
  for (const token of tokens) isNew[slotOf(token) % FILTER_SIZE] = 1;
  for (const member of members)
    for (let i = 0; i < member.tokens.length; i++) {
      const taken = member.tokens[i]!;
      if (isNew[slotOf(taken) % FILTER_SIZE] === 1 && tokens.includes(taken))
        throw bad('contains a token that another member owns');
    }
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port > 0 && port < 65_536;
}
