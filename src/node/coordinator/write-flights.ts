import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { tokenOf } from '../../core/ring/token.js';
import { compareVersions, formatVersion, type Version } from '../../core/version/version.js';
import { Flights, type Finish } from '../../env/flights.js';
import { assert } from '../../stdx/assert.js';
import type { OperationContext } from '../routing/operation-context.js';
import { findRoute } from '../routing/route.js';
import { flightName, FlightWaiter, stopping } from './flight-waiter.js';
import type { HintedHandoff } from './hinted-handoff.js';
import type { WriteResult, WriteTask } from './write-task.js';
import { issue, WriteOperation } from './write.js';

class Writer extends FlightWaiter<WriteResult, WriteTask> {
  /** The client's version, or else the one that this node issued for the running flight. */
  version = this.task.request.version;
  /** A higher version that an earlier flight found on the replicas. */
  newer: Version | undefined;
  /**
   * The KV_SUPERSEDED that this write got as the winner of a flight. Only a winner is sent, so only
   * then may a replica have stored it.
   */
  superseded: KvError | undefined;
  /** The write that is sent in its place. */
  winner: WriteOperation | undefined;
  flights = 0;

  onTimer(): void {
    const brief = 'it waited for another write of this hot key, and was not sent';
    const replicas = this.winner?.reports();
    this.end(
      this.superseded ??
        new KvError('KV_WRITE_TIMEOUT', `write timeout: ${brief}`, { brief, replicas }),
    );
  }
}

/** A flight: the write that is sent, and those that wait for its result. */
interface WriteFlight {
  readonly winner: Writer;
  readonly followers: readonly Writer[];
  readonly finish: Finish<Writer>;
}

/**
 * Merges the `lww` writes of a hot key. A flight sends only its highest version, the winner.
 *
 * The followers succeed if enough replicas for the level **newly stored** the winner. No such set
 * of replicas had it or a higher version when the flight started, so it exceeds every write that
 * was complete when a follower arrived. The followers are ordered just before it. Replicas that
 * already had it prove nothing: the winner may be a late copy of a write that finished long ago,
 * and a follower must not lose to that.
 *
 * Otherwise the followers, which were never sent, take the next flight. So does a superseded winner.
 * A later arrival usually wins that flight with a version that is high enough. If none does, all
 * get KV_SUPERSEDED, and their clients restamp. This node restamps only writes without a version.
 */
export class WriteFlights {
  readonly #context: OperationContext;
  readonly #handoff: HintedHandoff;
  readonly #flights: Flights<Writer>;

  constructor(context: OperationContext, handoff: HintedHandoff) {
    this.#context = context;
    this.#handoff = handoff;
    this.#flights = new Flights({
      clock: context.clock,
      start: (writers, finish) => {
        this.#start(writers, finish);
      },
      abandon: (writer) => {
        writer.end(writer.superseded ?? stopping());
      },
    });
  }

  /** Returns false, and does nothing, if the write must be sent alone. */
  join(task: WriteTask): boolean {
    if (!this.#mayMerge(task)) return false;
    this.#flights.join(flightName(task.request), new Writer(this.#context.timers, task));
    return true;
  }

  close(): void {
    this.#flights.close();
  }

  /**
   * Followers succeed only on replies that say the winner was newly stored. Hints (level `any`)
   * never say so, and such writes are not merged.
   */
  #mayMerge({ request: { namespace, key, level }, token = tokenOf(key) }: WriteTask): boolean {
    const route = findRoute(this.#context, { operation: 'write', namespace, token, level });
    return !(route instanceof KvError) && route.requirement.level !== 'any';
  }

  #start(writers: readonly Writer[], finish: Finish<Writer>): void {
    let winner = writers[0]!;
    let newer: Version | undefined;
    for (const writer of writers) {
      writer.flights += 1;
      newer = higherOf(newer, writer.newer);
      if (outranks(writer, winner)) winner = writer;
    }
    const { version } = winner.task.request;
    const others = writers.filter((writer) => writer !== winner);
    if (version === undefined)
      this.#send({ winner, followers: this.#stampFollowers(others, newer), finish });
    else if (newer !== undefined && compareVersions(version, newer) < 0) {
      finish();
      const error = supersededBy(newer);
      for (const writer of writers) writer.end(writer.superseded ?? error);
    } else {
      // A write with the winner's version is not overwritten by it and may have other bytes, so it
      // is sent alone.
      const copies = others.filter((writer) => hasVersion(writer, version));
      const followers = others.filter((writer) => !hasVersion(writer, version));
      this.#send({ winner, followers, finish });
      for (const copy of copies) this.#sendAlone(copy);
    }
  }

  /** Gives each follower a version, below the one that this node will issue for their winner. */
  #stampFollowers(followers: readonly Writer[], newer: Version | undefined): readonly Writer[] {
    const { hlc } = this.#context;
    if (newer !== undefined) hlc.observe(newer);
    const stamped: Writer[] = [];
    for (const writer of followers) {
      const version = writer.task.request.version ?? issue(hlc);
      if (version instanceof KvError) writer.end(version);
      else {
        hlc.observe(version);
        writer.version = version;
        stamped.push(writer);
      }
    }
    return stamped;
  }

  #send(flight: WriteFlight): void {
    const { winner, followers } = flight;
    this.#context.metrics.writeFlights.inc();
    // Only the operation knows the winner's outcome at its deadline.
    winner.stopTimer();
    const operation = new WriteOperation(this.#context, this.#handoff, {
      ...winner.task,
      reportsNew: followers.length > 0,
      done: (result) => {
        if (result instanceof KvError) this.#onFailed(flight, result);
        else this.#onWritten(flight, result);
      },
    });
    for (const follower of followers) follower.winner = operation;
    operation.start();
  }

  #onWritten({ winner, followers, finish }: WriteFlight, result: WriteResult): void {
    const { version: overwrittenBy, acks, warnings, route } = result;
    if (result.isNew !== true) {
      this.#requeue(followers, finish, overwrittenBy);
      winner.end(result);
      return;
    }
    finish();
    this.#context.metrics.mergedWrites.inc(followers.length);
    for (const follower of followers) {
      const { version } = follower;
      assert(version !== undefined, 'a follower has a version');
      follower.end({ version, overwrittenBy, isHot: true, acks, warnings, route });
    }
    winner.end({ isHot: true, ...result });
  }

  #onFailed({ winner, followers, finish }: WriteFlight, error: KvError): void {
    if (error.supersededBy !== undefined) {
      winner.superseded = error;
      winner.startTimer();
      this.#requeue([...followers, winner], finish, error.supersededBy);
      return;
    }
    if (error.code === 'KV_WRITE_TIMEOUT') this.#requeue(followers, finish, undefined);
    else {
      // A refusal may concern only the winner: a full disk still takes deletes.
      finish();
      for (const follower of followers) this.#sendAlone(follower);
    }
    winner.end(error);
  }

  /** Puts writes on the next flight. One that has had its last flight is sent alone. */
  #requeue(writers: readonly Writer[], finish: Finish<Writer>, newer: Version | undefined): void {
    const again: Writer[] = [];
    const spent: Writer[] = [];
    for (const writer of writers) {
      writer.newer = higherOf(writer.newer, newer);
      writer.winner = undefined;
      (writer.flights < LIMITS.writeFlights ? again : spent).push(writer);
    }
    finish(again);
    for (const writer of spent) this.#sendAlone(writer);
  }

  /** Gives a write the result that it would have had without flights. */
  #sendAlone(writer: Writer): void {
    if (writer.superseded !== undefined) writer.end(writer.superseded);
    if (!writer.isWaiting(this.#context.clock.monotonicMs())) return;
    writer.stopTimer();
    new WriteOperation(this.#context, this.#handoff, writer.task).start();
  }
}

/** The last write without a version wins, because this node can give it the highest one. */
function outranks({ task: later }: Writer, { task: earlier }: Writer): boolean {
  const a = later.request.version;
  const b = earlier.request.version;
  return a === undefined || (b !== undefined && compareVersions(a, b) > 0);
}

function hasVersion(writer: Writer, version: Version): boolean {
  return writer.version !== undefined && compareVersions(writer.version, version) === 0;
}

function higherOf(a: Version | undefined, b: Version | undefined): Version | undefined {
  return a === undefined || (b !== undefined && compareVersions(b, a) > 0) ? b : a;
}

function supersededBy(newer: Version): KvError {
  const message = `superseded: a newer version ${formatVersion(newer)} exists; it was not applied`;
  return new KvError('KV_SUPERSEDED', message, { supersededBy: newer });
}
