import type { Clock } from '../../env/clock.js';
import type { Participant } from './participant.js';

/** A node that has not passed the barrier by then is left out. */
const BARRIER_MS = 60_000;

/** What the driver can do. The first two reach every node, and leave out those that do not reply. */
interface CutPhases {
  readonly clock: Clock;
  /** Lets the nodes work on the barrier for a few seconds, and returns those that still take part. */
  readonly pass: () => Promise<readonly Participant[]>;
  readonly seal: (round: number) => Promise<void>;
  /** @throws KvError if the backup needs these nodes */
  readonly giveUp: (nodes: readonly Participant[]) => Promise<void>;
}

/**
 * Seals the logs until all seals fall into a time in which no node had anything unfinished from
 * before the cut. CUT.md has the argument. @throws KvError
 */
export async function sealAtCut({ clock, pass, seal, giveUp }: CutPhases): Promise<void> {
  const endMs = clock.monotonicMs() + BARRIER_MS;
  const changesOf = ({ reply }: Participant) => reply.state?.barrier?.changes;
  let atSeal: ReadonlyMap<Participant, number | undefined> | undefined;
  for (let round = 1; ;) {
    const nodes = await pass();
    const waiting = nodes.filter(({ reply }) => reply.state?.barrier?.isPassed !== true);
    const changed = nodes.filter((one) => atSeal && atSeal.get(one) !== changesOf(one));
    if (atSeal !== undefined && waiting.length + changed.length === 0) return;
    if (clock.monotonicMs() > endMs) await giveUp(waiting.length > 0 ? waiting : changed);
    atSeal = waiting.length > 0 ? undefined : new Map(nodes.map((one) => [one, changesOf(one)]));
    if (atSeal !== undefined) await seal(round++);
  }
}
