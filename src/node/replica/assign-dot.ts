import { badUsage, KvError } from '../../core/errors.js';
import type { AssignRequest } from '../../core/messages.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { decodeSiblingWrite } from '../../core/siblings/set-codec.js';
import { TIMELY_LOGICAL } from '../../core/siblings/sibling-set.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import type { Clock } from '../../env/clock.js';
import { assert } from '../../stdx/assert.js';
import {
  DotAssignment,
  type ApplyOutcome,
  type ExpiryClock,
  type ReadOutcome,
  type RecordQuery,
  type ShardSiblings,
  type Update,
} from '../../store/api/access.js';
import { unrecoveredText } from '../../wording/recovery-text.js';

/** The store operations that assigning a dot needs. */
export interface AssigningStore {
  readonly siblings: Pick<ShardSiblings, 'dotOf'>;
  readHead(query: RecordQuery, done: (outcome: ReadOutcome<RecordHead>) => void): void;
  update(change: Update, done: (outcome: ApplyOutcome) => void): void;
}

interface AssignParts {
  readonly clock: Clock;
  readonly store: AssigningStore;
  readonly hlc: Pick<HlcService, 'issue' | 'observe'>;
  readonly expiry: ExpiryClock;
  readonly isReadElsewhere?: ((namespace: number, token: number) => boolean) | undefined;
  readonly isCopy?: (() => boolean) | undefined;
}

/** A request for a key that this node owns in `view`. */
interface AssignTask {
  readonly request: AssignRequest;
  readonly view: ClusterView;
  readonly token: number;
  readonly deadlineMs: number;
}

type AssignOutcome =
  | { readonly kind: 'assigned'; readonly record: StoredRecord }
  | Exclude<ApplyOutcome, { readonly kind: 'written' }>;

/** Applies a client's write on this owner. Reports the whole set only once it is durable. */
export function assignDot(
  { clock, store, hlc, expiry, isReadElsewhere, isCopy }: AssignParts,
  { request, view, token, deadlineMs }: AssignTask,
  done: (outcome: AssignOutcome) => void,
): void {
  const { namespace, key, reservedMs } = request;
  const write = decodeSiblingWrite(request.write);
  const found = view.metadata.namespaces.find(({ id }) => id === namespace);
  if (write === undefined || found?.mode !== 'siblings') {
    const message = 'the request is not a valid write to a siblings namespace';
    done({ kind: 'failed', error: badUsage(message) });
    return;
  }
  if (isReadElsewhere?.(namespace, token) === true) {
    const message = unrecoveredText(isCopy?.());
    done({ kind: 'failed', error: new KvError('KV_NOT_READY', message) });
    return;
  }
  const update = new DotAssignment({
    write: { expiresAtMs: request.expiresAtMs, ...write },
    expiry,
    owners: view.ownersOf(found, token).read.length,
    nextDot: () => {
      // A dot above the next owner's would replace the version that the put returns.
      if (reservedMs !== undefined && deadlineMs - clock.monotonicMs() < reservedMs)
        throw new KvError('KV_OVERLOADED', 'the write waited until another owner was asked');
      const { ms, logical, writerHi, writerLo } = hlc.issue('order');
      const timely = { ms, logical: Math.max(logical, TIMELY_LOGICAL), writerHi, writerLo };
      hlc.observe(timely);
      return store.siblings.dotOf(timely, token);
    },
  });
  const query = { namespace, token, key, deadlineMs };
  // Read the head first. Unlike the store's writer, a read checks that a damaged index is not
  // hiding the record.
  store.readHead(query, (head) => {
    if (head.kind !== 'found' && head.kind !== 'missing') {
      done(head);
      return;
    }
    const sizeBytes = request.write.length + (head.kind === 'found' ? head.record.encodedBytes : 0);
    const use = write.value === undefined ? 'delete' : 'write';
    store.update({ update, sizeBytes, use, priority: 'live', ...query }, (outcome) => {
      if (outcome.kind !== 'written') done(outcome);
      else {
        assert(update.result !== undefined, 'an applied write has a set');
        done({ kind: 'assigned', record: update.result });
      }
    });
  });
}
