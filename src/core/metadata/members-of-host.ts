import { badUsage } from '../errors.js';

/**
 * Returns the nodes that run on a machine. Data centres may reuse a host name, and `DC/HOST` then
 * tells the machines apart.
 * @throws KvError KV_USAGE if the name fits no machine, or several
 */
export function membersOfHost<M extends { readonly host: string; readonly dc: string }>(
  members: readonly M[],
  name: string,
): readonly M[] {
  const found = members.filter(({ host, dc }) => host === name || `${dc}/${host}` === name);
  const dcs = [...new Set(found.map(({ dc }) => dc))];
  if (dcs.length === 1) return found;
  const message =
    dcs.length === 0
      ? `no node runs on a host named ${JSON.stringify(name)}`
      : `several data centres have a host named ${name}: use ${dcs.map((dc) => `${dc}/${name}`).join(' or ')}`;
  throw badUsage(message, { hints: ['kv node list'] });
}
