import { KvError } from '../errors.js';
import type { ChangeOf, ClusterMetadata, MetadataEntry, NodeId } from './cluster-metadata.js';
import { requireMember } from './member-changes.js';
import { memberOf } from './member-of.js';

/** So many recoveries are told apart: a node that knows of earlier ones only, and missed so many, has to be replaced. */
const RECOVERIES_KEPT = 8;

/** The voters after a majority was lost for good, as people have decided. @throws KvError KV_CONFIG_INVALID */
export function recoverVoters(
  state: ClusterMetadata,
  { voters }: ChangeOf<'recover'>,
  { epoch, id }: Pick<MetadataEntry, 'epoch' | 'id'>,
): ClusterMetadata {
  for (const voter of voters) requireMember(state, voter);
  if (voters.length === 0 || new Set(voters).size < voters.length)
    throw new KvError('KV_CONFIG_INVALID', 'each voter votes once, and there is one at least');
  const recoveries = [...(state.recoveries ?? []), { epoch, id }].slice(-RECOVERIES_KEPT);
  return { ...state, voters: [...voters].sort(), recoveries };
}

/** One voter at most comes and one at most goes per entry: a newcomer proves itself before the next one counts on it. */
export function replaceVoters(state: ClusterMetadata, voters: readonly NodeId[]): ClusterMetadata {
  const bad = (why: string): KvError => new KvError('KV_CONFIG_INVALID', `the new voters ${why}`);
  if (voters.length === 0) throw bad('are none');
  if (new Set(voters).size !== voters.length) throw bad('name one node twice');
  const added = voters.filter((id) => !state.voters.includes(id));
  const left = state.voters.filter((id) => !voters.includes(id));
  if (added.length > 1 || left.length > 1) throw bad('differ in more than one node');
  if (added.length + left.length === 0) throw bad('are the old ones');
  if (added.some((id) => memberOf(state, id)?.state !== 'normal'))
    throw bad('include a node that is not a normal member');
  return { ...state, voters };
}
