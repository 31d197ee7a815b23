import { badUsage, KvError } from '../../core/errors.js';
import { decodeFeedCursor, feedIdentity, type FeedCursor } from '../../core/feed/feed-cursor.js';
import { FIRST_LOSS_CHAIN } from '../../core/feed/feed-messages.js';
import type { Advice, CursorFile } from './cursor-file.js';
import type { MirrorPair } from './loop-guard.js';
import type { CursorState } from './ownership.js';

/** How a mirror was started. */
interface MirrorStart {
  readonly path: string;
  /** With --mend, the cursor that will replace the file's. */
  readonly fresh: string | undefined;
  /** Says how to get the target's data back into the source. */
  readonly wayBack: Advice;
}

/**
 * Loads a mirror's cursor, and checks that both sides are still those that it was saved with. Even
 * a mend refuses the file of other namespaces, which suggests a mistyped name. @throws KvError
 */
export async function loadCursor(
  file: CursorFile,
  pair: MirrorPair,
  { path, fresh, wayBack }: MirrorStart,
): Promise<{ readonly cursor: string | undefined; readonly state: CursorState }> {
  let targetLoss: string | undefined;
  const cursor = await file.load(async (other) => {
    targetLoss = await lossOfTarget(pair, other);
    return targetLoss !== undefined;
  });
  if (cursor === undefined) return { cursor, state: 'none' };
  const { source, prefix = new Uint8Array(0), worker } = pair;
  const saved = decodeFeedCursor(cursor);
  const share = { prefix, worker: worker?.index ?? 1, workers: worker?.count ?? 1 };
  const identityOf = (namespace: string): Pick<FeedCursor, 'scope' | 'filter'> =>
    feedIdentity(source.cluster.clusterId, { namespace, ...share });
  const { name, id, restore } = source.view;
  const own = identityOf(name);
  if (saved.scope !== own.scope) {
    const { namespaces } = await source.options.client.namespaces();
    const meant = namespaces.find((one) => identityOf(one.name).scope === saved.scope);
    const notOwn = (other: string, advice: string, hints: readonly string[] = []): KvError =>
      badUsage(`${path} belongs to a mirror from ${other}, not from ${source.title}: ${advice}`, {
        hints,
      });
    if (meant !== undefined) throw notOwn(`namespace ${meant.name}`, `add -n ${meant.name}`);
    if (restore === undefined)
      throw notOwn(
        'another namespace or cluster',
        `check -n and the endpoints. If this namespace replaces a lost one, ${wayBack.text}`,
        wayBack.hints,
      );
  }
  // Both are epochs, so the cursor is older than the namespace.
  if (saved.scope !== own.scope || saved.feed < id) {
    if (fresh !== undefined) return { cursor, state: 'stale' };
    const what = restore ? `restored from backup ${restore.backup}` : 'dropped and created again';
    throw new KvError(
      'KV_CHANGES_GAP',
      `the change feed has a gap: the source, ${source.title}, was ${what}, so ${wayBack.text}`,
      { hints: wayBack.hints },
    );
  }
  const change =
    targetLoss ??
    (saved.filter === own.filter ? undefined : 'with another --prefix or --worker: to change them');
  if (fresh === undefined && change !== undefined)
    throw badUsage(`${path} belongs to a mirror ${change}, repeat the command with --mend`);
  const loss = fresh === undefined ? undefined : lossOfHistory(saved, decodeFeedCursor(fresh));
  if (loss !== undefined) return { cursor, state: loss };
  if (change !== undefined) return { cursor, state: 'none' };
  return { cursor, state: file.isUnverified ? 'unverified' : 'verified' };
}

/** Says what became of the target with the id `saved`, unless this one may just be mistyped. */
async function lossOfTarget({ target }: MirrorPair, saved: string): Promise<string | undefined> {
  const [clusterId, id] = saved.split(' ');
  const { restore } = target.view;
  if (id === undefined) return undefined;
  if (clusterId !== target.cluster.clusterId)
    return (
      restore &&
      `into another cluster, and ${target.title} was restored from backup ${restore.backup}: to copy what it lacks`
    );
  const { namespaces } = await target.options.client.namespaces();
  if (namespaces.some((one) => one.id === Number(id))) return undefined;
  return 'whose target was dropped: to copy everything again';
}

/** Says whether the source's metadata, or the notes of all its nodes, have been rolled back or lost. */
function lossOfHistory(saved: FeedCursor, now: FeedCursor): CursorState | undefined {
  if (saved.feed !== now.feed) return saved.feed > now.feed ? 'stale' : undefined;
  const positions = new Map(now.members.map(({ member, position }) => [member, position]));
  const verdicts = saved.members.flatMap(({ member, position: old }) => {
    const own = positions.get(member);
    if (!old || !own) return [];
    if (own.chain === old.chain) return own.number < old.number ? 'stale' : 'kept';
    return own.chain >= FIRST_LOSS_CHAIN ? 'lost' : 'unchained';
  });
  if (verdicts.length === 0 || verdicts.includes('kept')) return undefined;
  return (['stale', 'lost'] as const).find((one) => verdicts.includes(one)) ?? 'unchained';
}
