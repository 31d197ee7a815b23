import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { NoteLog } from '../../store/api/access.js';
import { joinedView } from '../joined-view.js';
import type { ContextParts } from '../services.js';

interface NoteTrimmerParts extends ContextParts<
  'clock' | 'disk' | 'metrics' | 'metadata' | 'liveness' | 'tasks'
> {
  readonly notes: NoteLog;
}

/** Keeps this node's notes within their bounds of age and size. */
export class NoteTrimmer {
  readonly #parts: NoteTrimmerParts;
  /** The wall time at monotonic 0, and the monotonic times of the first look and the last jump. */
  #clock: { baseMs: number; readonly startMs: number; jumpedMs: number } | undefined;

  constructor(parts: NoteTrimmerParts) {
    const { metrics, metadata, notes } = parts;
    this.#parts = parts;
    const help = 'Bytes that the change feed takes on this node.';
    metrics.gaugesFrom({ name: 'kv_changes_bytes', help, label: 'namespace' }, () => {
      const sizes = notes.sizes();
      const namespaces = metadata.current()?.metadata.namespaces ?? [];
      return new Map(
        namespaces.flatMap(({ name, feed }) => (feed ? [[name, sizes.get(feed.id) ?? 0]] : [])),
      );
    });
  }

  async trimAll(): Promise<void> {
    const { notes, metadata, disk, clock, tasks } = this.#parts;
    const freeBytes = (await disk.freeBytes()) ?? Infinity;
    const { epoch, namespaces, settings } = joinedView(metadata).metadata;
    const isAged = this.#ageRule(settings.clockSkewMaxMs);
    for (const [feed, sizeBytes] of notes.sizes()) {
      // A higher id belongs to an epoch that this node has yet to apply.
      if (feed > epoch) continue;
      const namespace = namespaces.find((one) => one.feed?.id === feed);
      const { changesMs = 0, changesBytes = FEED_LIMITS.sizeBytes.default } = namespace ?? {};
      const roomBytes = (freeBytes + sizeBytes) * FEED_LIMITS.freeShare;
      const bounds = {
        ownBytes: namespace === undefined ? -1 : changesBytes,
        totalBytes: Math.max(roomBytes, FEED_LIMITS.smallBytes),
        isAged: (atMs: number) => isAged(atMs, changesMs),
      };
      // One busy feed must not keep the others waiting for good.
      const endMs = clock.monotonicMs() + 10 * FEED_LIMITS.trimEveryMs;
      let trimmed: number;
      do trimmed = await notes.trim(feed, bounds);
      while (
        trimmed >= FEED_LIMITS.pageEntries &&
        clock.monotonicMs() < endMs &&
        !tasks.isStopping()
      );
      if (namespace === undefined && trimmed === 0) await notes.remove(feed);
    }
  }

  /** A clock that is wrong, or has jumped within the time to keep, says nothing about an entry's age. */
  #ageRule(skewMs: number): (atMs: number, keepMs: number) => boolean {
    const { clock, liveness } = this.#parts;
    const wallMs = clock.wallMs();
    const nowMs = clock.monotonicMs();
    const seen = (this.#clock ??= { baseMs: wallMs - nowMs, startMs: nowMs, jumpedMs: -Infinity });
    if (Math.abs(wallMs - nowMs - seen.baseMs) > skewMs) seen.jumpedMs = nowMs;
    seen.baseMs = wallMs - nowMs;
    const isRight = Math.abs(liveness.clockOffsetMs() ?? 0) <= skewMs;
    return (atMs, keepMs) => {
      if (!isRight || nowMs - seen.jumpedMs < keepMs) return false;
      // An entry from the far future would otherwise keep all later ones.
      return wallMs - atMs >= keepMs || Math.min(atMs - wallMs, nowMs - seen.startMs) >= keepMs;
    };
  }
}
