import { KvError } from './errors.js';
import type { Formats } from './views/describe-views.js';

/** The earlier releases, newest first, with the newest formats that each reads. */
export const EARLIER_RELEASES = [
  { release: '0.10.0', metadata: 12, data: 3 },
  { release: '0.9.0', metadata: 11, data: 3 },
  { release: '0.8.0', metadata: 10, data: 3 },
  { release: '0.7.0', metadata: 10, data: 3 },
  { release: '0.6.0', metadata: 10, data: 3 },
  { release: '0.5.0', metadata: 9, data: 3 },
  { release: '0.4.0', metadata: 8, data: 3 },
  { release: '0.3.0', metadata: 7, data: 2 },
  { release: '0.2.0', metadata: 6, data: 2 },
  { release: '0.1.0', metadata: 4, data: 1 },
] as const;

/** A cluster rolls only from this release. */
const [PREVIOUS] = EARLIER_RELEASES;

/** A cluster serves only once it has finished an upgrade to this metadata format, or a later one. */
export const OLDEST_SERVED_FORMAT = PREVIOUS.metadata;

/** Whether a cluster must reach `OLDEST_SERVED_FORMAT` before a node of this release serves in it. */
export function needsRaise({
  finishedFormat = 0,
}: {
  readonly finishedFormat?: number | undefined;
}): boolean {
  return finishedFormat < OLDEST_SERVED_FORMAT;
}

/** Builds the refusal of a rolling upgrade that begins before the last one is finished. */
export function refuseUnfinished(): KvError {
  const { release } = PREVIOUS;
  return new KvError(
    'KV_FORMAT_UNKNOWN',
    `the cluster runs kv ${release}, and has not finished its upgrade to that release: ` +
      `run kv cluster upgrade --finish while all nodes run ${release}, and then install the next release`,
    { reason: 'unfinished-upgrade', hints: ['kv cluster upgrade --finish'] },
  );
}

/** Returns that refusal if a node with these formats runs the previous release, unfinished. */
export function refuseUnfinishedNode(
  formats: Omit<Formats, 'data'> | undefined,
): KvError | undefined {
  const isUnfinished =
    formats?.metadata === PREVIOUS.metadata && formats.metadataInUse < OLDEST_SERVED_FORMAT;
  return isUnfinished ? refuseUnfinished() : undefined;
}

/**
 * Returns the refusal of a node or router that is older than the previous release.
 * @param format the newest metadata format that it knows, whatever format its cluster has stored
 */
export function refuseOlder(who: string, format = 0): KvError | undefined {
  if (format >= PREVIOUS.metadata) return undefined;
  const { release } = PREVIOUS;
  return new KvError(
    'KV_FORMAT_UNKNOWN',
    `${who} runs a release before kv ${release}, which later releases do not work with: ` +
      `upgrade all nodes and routers to ${release} first and finish that upgrade, or stop them all and upgrade them together`,
    { reason: 'older-release' },
  );
}

/** Like `refuseOlder`, for a report, which names only a release. */
export function refuseOlderRelease(who: string, release: string): KvError | undefined {
  const earlier = EARLIER_RELEASES.find((one) => one.release === release);
  return earlier && refuseOlder(who, earlier.metadata);
}

/** Says which releases can no longer be returned to once a format rises, if there are any. */
export function wayBackNotice(
  kind: 'metadata' | 'data',
  from: number,
  to: number,
): string | undefined {
  const lost = EARLIER_RELEASES.filter(
    // A node that changes the metadata has already converted its data from format 1.
    (one) => from <= one[kind] && one[kind] < to && (kind === 'data' || one.data > 1),
  );
  const [newest] = lost;
  if (newest === undefined) return undefined;
  const releases = lost.length === 1 ? newest.release : `${newest.release} or earlier`;
  return `after this change, you cannot downgrade to kv ${releases}, which cannot read ${kind} format ${to}`;
}
