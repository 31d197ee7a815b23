import type { KvClient } from '../../client/client.js';
import type { SerialOutcome } from './check-serial.js';
import { perform, type TargetedIntent } from './serial-calls.js';

/** What the calls with one id returned. */
interface Tally {
  readonly key: string;
  marked: number;
  unmarked: number;
  /** Calls with an unknown outcome, or none yet. One of them may be the call that applied. */
  unknown: number;
}

/** Checks that exactly one of the calls that share an id is not marked `repeated`. */
export class IdCalls {
  readonly #tallies = new Map<string, Tally>();

  /** Runs an intent, and counts its result. One without an id must never be marked. */
  async perform(client: KvClient, intent: TargetedIntent): Promise<SerialOutcome> {
    if (intent.get !== undefined || intent.isScan === true) return await perform(client, intent);
    const id = intent.id ?? `(generated) ${this.#tallies.size}`;
    const tally = this.#tallies.getOrInsert(id, {
      key: intent.partition,
      marked: 0,
      unmarked: 0,
      unknown: 0,
    });
    tally.unknown += 1;
    const onWritten = (repeated: boolean): void => {
      tally[repeated ? 'marked' : 'unmarked'] += 1;
    };
    const outcome = await perform(client, { onWritten, ...intent });
    if (outcome.kind !== 'unknown') tally.unknown -= 1;
    return outcome;
  }

  *problems(): Generator<{ readonly id: string; readonly key: string; readonly problem: string }> {
    for (const [id, { key, marked, unmarked, unknown }] of this.#tallies) {
      if (unmarked > 1) yield { id, key, problem: `${unmarked} calls were not marked as repeated` };
      else if (marked > 0 && unmarked + unknown === 0)
        yield { id, key, problem: 'every call was marked as repeated' };
    }
  }
}
