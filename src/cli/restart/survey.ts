import type { KvClient } from '../../client/client.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { ERRORS, expected, KvError } from '../../core/errors.js';
import type { GossipView } from '../../core/views/gossip-views.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { formatDuration } from '../../stdx/duration.js';
import { EXIT, ExitWith } from '../errors/exit-codes.js';
import type { FailoverClient } from '../failover-client.js';
import { pollOnce } from '../poll.js';
import { responsesOf, sameEpoch, epochsOf } from '../ring/fetch-ring.js';
import type { RingResponses } from '../ring/ring-snapshot.js';

/** The ring at one epoch, every node's report, and how each node sees the others. */
export interface Survey extends RingResponses {
  readonly gossip: GossipView;
  /** Whether a majority of the voters has confirmed that the epoch is current. */
  readonly isConfirmed: boolean;
}

export interface SurveyParts {
  readonly cluster: FailoverClient;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  readonly note: (text: string) => Promise<void>;
}

/** A survey asks every node for a report, so a large cluster is polled less often. */
const POLL_MS = { min: 500, perNode: 4 };
/** A short wait is not reported, and a long one only when its reason changes. */
const NOTE_MS = { first: 3_000, later: 15_000 };

/** Every report lists the node `about`, also in a large cluster. @throws KvError */
export async function takeSurvey(cluster: FailoverClient, about?: string): Promise<Survey> {
  const survey = await cluster.use((client) => surveyThrough(client, about));
  cluster.learn(survey.status);
  return survey;
}

/** Like `takeSurvey`, for a command that has one client. @throws KvError */
export function surveyThrough(client: Pick<KvClient, 'askAny'>, about?: string): Promise<Survey> {
  const fetch = async (node: AdminCalls, ms: number): Promise<Survey> => {
    const synced = await node.describe(ms / 2, { sync: true }).catch(expected);
    const isConfirmed = !(synced instanceof KvError);
    if (!isConfirmed && synced.code !== 'KV_NO_VOTER_MAJORITY') throw synced;
    const [ring, gossip] = await Promise.all([responsesOf(node, ms, { about }), node.gossip(ms)]);
    return { gossip, isConfirmed, ...ring };
  };
  return sameEpoch(client, fetch, epochsOf);
}

/**
 * Repeats an attempt while it returns a reason to wait, or the cluster does not respond.
 * @throws KvError; ExitWith after the timeout; the signal's reason
 */
export async function waitFor<T extends object>(
  { cluster, clock, signal, timeoutMs, note }: SurveyParts,
  attempt: () => Promise<T | string>,
): Promise<T> {
  const startMs = clock.monotonicMs();
  let noted = { reason: '', nextMs: NOTE_MS.first };
  for (;;) {
    const result = await pollOnce(attempt, signal);
    if (typeof result !== 'string' && !(result instanceof KvError)) return result;
    if (result instanceof KvError && !result.row.retryable && result.code !== 'KV_ANSWER_LOST')
      throw result;
    const reason = typeof result === 'string' ? result : result.message;
    const waitedMs = clock.monotonicMs() - startMs;
    if (waitedMs >= timeoutMs) throw timedOut(timeoutMs, reason);
    if (reason !== noted.reason && waitedMs >= noted.nextMs) {
      await note(`waiting: ${reason}`);
      noted = { reason, nextMs: waitedMs + NOTE_MS.later };
    }
    await pause(clock, Math.max(POLL_MS.min, POLL_MS.perNode * cluster.size), signal);
    signal.throwIfAborted();
  }
}

/** Returns the first survey that gives no reason to wait, or else the last one before the timeout. @throws KvError */
export async function surveyUntil(
  parts: SurveyParts,
  reasonToWait: (survey: Survey) => string | undefined,
): Promise<Survey> {
  let last: Survey | undefined;
  try {
    return await waitFor(parts, async () => {
      last = await takeSurvey(parts.cluster).catch((error: unknown) => {
        // An endpoint that has never responded is probably wrong, which no wait cures.
        const isWrong = last === undefined && expected(error).code === 'KV_UNREACHABLE';
        throw isWrong ? new ExitWith(ERRORS.KV_UNREACHABLE.exit, expected(error)) : error;
      });
      return reasonToWait(last) ?? last;
    });
  } catch (error) {
    if (!(error instanceof ExitWith) || last === undefined) throw error;
    await parts.note(error.message);
    return last;
  }
}

export function timedOut(timeoutMs: number, reason: string): ExitWith {
  const message = `timed out after ${formatDuration(timeoutMs)}: ${reason}`;
  return new ExitWith(EXIT.deadline, new KvError('KV_RESTART_STOPPED', message));
}
