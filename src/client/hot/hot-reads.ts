import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { resultValueBytes, type ClientResult, type KeyRead } from '../../core/operations.js';
import type { Timer } from '../../env/clock.js';
import { Flights, type Finish, type Waiter } from '../../env/flights.js';
import { byteText } from '../../stdx/byte-text.js';
import { copyBytes, readU32be } from '../../stdx/bytes.js';
import { onAbort } from '../../stdx/on-abort.js';
import type { RoutedNode, TokenMap } from '../cluster/token-map.js';
import { clientClosed } from '../operations/open-calls.js';
import type { OperationCall, OperationContext } from '../operations/operation-context.js';
import { runOperation } from '../operations/operation.js';
import { steadyRoute } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import { KeyMarks, type Mark } from './key-marks.js';

type End = ClientResult | KvError;
type Done = (result: End) => void;

/** Further reads wait in the client's window, like those of other keys. */
const MAX_READERS = 65_536;
/** The bytes that a flight copies for its readers before it lets the first of them continue. */
const COPY_BYTES = 16 * 1024 * 1024;

/** The nodes that share a key's reads, according to one map. */
interface Spreaders {
  readonly map: TokenMap;
  readonly nodes: readonly RoutedNode[];
}

class Reader implements Waiter {
  readonly request: KeyRead;
  readonly mark: Mark;
  readonly start: number;
  readonly deadlineMs: number;
  timer: Timer | undefined;
  #done: Done | undefined;
  readonly #stopListening: (() => void) | undefined;

  constructor(
    of: Pick<Reader, 'request' | 'mark' | 'deadlineMs'>,
    call: OperationCall,
    done: Done,
  ) {
    const { signal } = call;
    this.request = of.request;
    this.mark = of.mark;
    this.deadlineMs = of.deadlineMs;
    this.start = call.start;
    this.#done = done;
    this.#stopListening =
      signal &&
      onAbort(signal, () => {
        const message = 'the operation was cancelled';
        this.end(new KvError('KV_CANCELLED', message, { cause: signal.reason }));
      });
  }

  /** The deadline needs no check: `mayShare` admits only timeouts that outlast the wait. */
  isWaiting(): boolean {
    return this.#done !== undefined;
  }

  end(result: End): void {
    const done = this.#done;
    this.#done = undefined;
    this.timer?.cancel();
    this.#stopListening?.();
    done?.(result);
  }
}

/**
 * Runs a client's reads, and spreads those of keys that a node has marked as hot.
 *
 * Those reads share flights, so that a client sends few of them. They go to a node that is no
 * replica, which shares flights between clients in turn. Each client keeps to one such node.
 */
export class HotReads {
  readonly #context: OperationContext;
  readonly #flights: Flights<Reader>;
  readonly #marks: KeyMarks;
  readonly #spreaders = new WeakMap<Mark, Spreaders>();
  /** Chooses this client's node among those that a key's reads are spread over. */
  #turn: number | undefined;
  #readers = 0;
  #shared = 0;

  constructor(context: OperationContext) {
    this.#context = context;
    this.#marks = new KeyMarks(context.clock);
    this.#flights = new Flights({
      clock: context.clock,
      start: (readers, finish) => {
        this.#start(readers, finish);
      },
      abandon: (reader) => {
        reader.end(clientClosed());
      },
    });
  }

  /** The reads that needed no request of their own. */
  get shared(): number {
    return this.#shared;
  }

  /** Calls `done` exactly once. */
  send(request: KeyRead, call: OperationCall, done: Done): void {
    const mark = this.#marks.find(request);
    if (mark === undefined || !mayShare(call) || this.#readers >= MAX_READERS) {
      runOperation(this.#context, call, (result) => {
        if (isMarked(result)) this.#marks.add(request);
        done(result);
      });
      return;
    }
    const deadlineMs = this.#context.clock.monotonicMs() + call.timeoutMs;
    this.#readers += 1;
    const reader = new Reader({ request, mark, deadlineMs }, call, (result) => {
      this.#readers -= 1;
      done(result);
    });
    this.#flights.join(flightName(request, mark), reader);
  }

  close(): void {
    this.#flights.close();
  }

  #start(readers: readonly Reader[], finish: Finish<Reader>): void {
    const { clock } = this.#context;
    const { request, mark, start } = readers[0]!;
    const startMs = clock.monotonicMs();
    let { maxStaleMs } = request;
    let firstMs = Infinity;
    let lastMs = -Infinity;
    for (const reader of readers) {
      firstMs = Math.min(firstMs, reader.deadlineMs);
      lastMs = Math.max(lastMs, reader.deadlineMs);
      if (maxStaleMs !== undefined)
        maxStaleMs = Math.min(maxStaleMs, reader.request.maxStaleMs ?? 0);
    }
    this.#shared += readers.length - 1;
    let timer: Timer | undefined;
    const call: OperationCall = {
      request: { ...request, key: mark.key, maxStaleMs },
      // A process that was paused still gets the time for a request.
      timeoutMs: Math.max(lastMs - startMs, LIMITS.flightOverdueMs),
      start,
      signal: undefined,
      route: () => this.#spreadRoute(mark),
      onBegin: () => {
        if (firstMs >= lastMs - LIMITS.flightGapMs) return;
        timer = clock.after(Math.max(0, firstMs - startMs), () => {
          this.#startTimers(readers, firstMs, lastMs);
        });
      },
    };
    runOperation(this.#context, call, (result) => {
      timer?.cancel();
      if (isMarked(result)) this.#marks.add(mark);
      finish();
      this.#deliver(readers, result);
    });
  }

  /**
   * Called at the earliest deadline of a flight. Readers whose deadline is close to the latest need no
   * timer, because the flight itself times out then.
   */
  #startTimers(readers: readonly Reader[], firstMs: number, lastMs: number): void {
    const message = 'read timeout: the shared read of this hot key got no reply in time';
    for (const reader of readers) {
      if (!reader.isWaiting() || reader.deadlineMs >= lastMs - LIMITS.flightGapMs) continue;
      reader.timer = this.#context.clock.after(reader.deadlineMs - firstMs, () => {
        reader.end(new KvError('KV_READ_TIMEOUT', message));
      });
    }
  }

  /** Gives each reader its own bytes, because callers may change them. The last gets the original. */
  #deliver(readers: readonly Reader[], result: End): void {
    const { clock, patience } = this.#context;
    if (result instanceof KvError || patience === 'relay') {
      for (const reader of readers) reader.end(result);
      return;
    }
    const count = Math.ceil(COPY_BYTES / Math.max(1, resultValueBytes(result) ?? 0));
    const last = readers[readers.length - 1];
    for (const reader of readers.slice(0, count))
      if (reader.isWaiting()) reader.end(reader === last ? result : copyOfResult(result));
    if (readers.length > count)
      clock.after(0, () => {
        this.#deliver(readers.slice(count), result);
      });
  }

  #spreadRoute(mark: Mark): ClientConnection | undefined {
    const { sources, random } = this.#context;
    const { map, dc, rack } = sources;
    if (map === undefined || dc === undefined) return undefined;
    let spreaders = this.#spreaders.get(mark);
    if (spreaders?.map !== map) {
      const all = map.spreadersOf(mark, dc);
      const own = all.filter((node) => rack?.has(node) === true);
      spreaders = { map, nodes: own.length > 0 ? own : all };
      this.#spreaders.set(mark, spreaders);
    }
    this.#turn ??= readU32be(random.bytes(4), 0);
    return steadyRoute(spreaders.nodes, sources, this.#turn);
  }
}

/** A traced read shows its own steps, and a hurried one has no time to wait for a flight. */
function mayShare({ request, timeoutMs, signal }: OperationCall): boolean {
  return !request.trace && timeoutMs > 2 * LIMITS.flightOverdueMs && signal?.aborted !== true;
}

function isMarked(result: End): boolean {
  return !(result instanceof KvError) && result.kind === 'read' && result.isHot === true;
}

/** Reads share a flight only if one reply answers them all, and one caller's rights decide it. */
function flightName({ kind, level, caller, etag, maxStaleMs }: KeyRead, { name }: Mark): string {
  const cached = `${maxStaleMs === undefined ? 0 : 1} ${etag?.length ?? -1} ${etag ? byteText(etag) : ''}`;
  const identity = caller?.key ?? '';
  return `${kind} ${level.length} ${level}${identity.length} ${identity}${cached}${name}`;
}

function copyOfResult(result: ClientResult): ClientResult {
  if (result.kind !== 'read') return result;
  const { value, version, context, siblings } = result;
  const copy = { ...result, value: value && copyBytes(value), version: version && { ...version } };
  if (context === undefined) return copy;
  const copies = siblings?.map((sibling) => ({ ...sibling, value: copyBytes(sibling.value) }));
  return { ...copy, context: copyBytes(context), siblings: copies };
}
