import { constants, type Http2Stream } from 'node:http2';
import type { ServerWritableStream } from '@grpc/grpc-js';
import { asKvError, KvError } from '../../core/errors.js';
import { displacedBy, type StreamOwner } from '../../core/fair-share.js';
import { http2StreamOf } from '../../rpc/grpc-internals/http2-objects.js';
import type { DataServiceEnv } from './data-service-env.js';
import { failure } from './failure.js';

/** A call that streams its responses, and holds at most one at a time. */
class PagedCall<Q, R> {
  readonly #call: ServerWritableStream<Q, R>;
  readonly owner: StreamOwner;
  readonly #ended = new AbortController();
  readonly #http2: Http2Stream | undefined;
  /** Set while a page has not left. */
  #sent: (() => void) | undefined;

  constructor(call: ServerWritableStream<Q, R>, owner: StreamOwner) {
    this.#call = call;
    this.owner = owner;
    this.#http2 = http2StreamOf(call);
    // The access gate reports a withdrawn role as an error on the call.
    for (const event of ['cancelled', 'error', 'close']) call.on(event, () => this.stop());
    // An unread page stays in memory after the call's deadline, until HTTP/2 closes the stream.
    (this.#http2 ?? call).once('close', () => {
      this.stop();
      this.#sent?.();
    });
  }

  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Sends no further page. */
  stop(): void {
    this.#ended.abort('ended');
  }

  /** Resolves when the page has left memory. Keepalive detects a dead reader. */
  send(page: R): Promise<void> {
    if (this.ended.aborted) return Promise.resolve();
    const sent = new Promise<void>((resolve) => (this.#sent = resolve));
    this.#call.write(page, () => {
      this.#sent?.();
      this.#sent = undefined;
    });
    return sent;
  }

  /** Ends the call with RESOURCE_EXHAUSTED. Only a reset can overtake an unread page. */
  evict(error: KvError): void {
    if (this.#sent !== undefined) this.#http2?.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    this.#call.emit('error', failure(error));
  }
}

/** The open calls of one streaming method. At the limit, the owner with the most calls loses one. */
export class PagedCalls<Q, R> {
  readonly open = new Set<PagedCall<Q, R>>();
  readonly #env: DataServiceEnv;
  readonly #what: string;
  readonly #max: number;

  constructor(env: DataServiceEnv, what: string, max: number) {
    this.#env = env;
    this.#what = what;
    this.#max = max;
  }

  serve(call: ServerWritableStream<Q, R>, run: (paged: PagedCall<Q, R>) => Promise<void>): void {
    const { user, address } = this.#env.identify(call).caller;
    // A router's connection carries the calls of many users and addresses.
    const owner = { user, connection: `${call.getPeer()} ${address} ${user ?? ''}` };
    if (this.open.size >= this.#max) {
      const displaced = displacedBy(owner, [...this.open]);
      if (displaced === undefined) {
        call.emit('error', failure(this.overloaded()));
        return;
      }
      this.open.delete(displaced);
      displaced.evict(this.overloaded());
    }
    const paged = new PagedCall(call, owner);
    this.open.add(paged);
    void run(paged)
      .finally(() => this.open.delete(paged))
      .then(
        () => call.end(),
        (error: unknown) => call.emit('error', failure(asKvError(error))),
      );
  }

  overloaded(): KvError {
    const holder = this.#env.facade.router === undefined ? 'node' : 'router';
    return new KvError('KV_OVERLOADED', `the ${holder} has too many open ${this.#what}`);
  }
}
