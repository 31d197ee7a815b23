import type { Http2Server, Http2Stream, ServerOptions } from 'node:http2';
import { Duplex } from 'node:stream';
import type { Server } from '@grpc/grpc-js';

/** gRPC wraps a call in several layers. Each has some of these fields. */
interface Layer {
  readonly call?: Layer;
  readonly child?: Layer | null;
  readonly underlyingCalls?: readonly Layer[];
  /** The lowest layer of a server's call has the first, and that of a client's call the others. */
  readonly stream?: Http2Stream;
  readonly http2Stream?: Http2Stream;
  readonly transport?: object;
}

const MAX_LAYERS = 10;

function lowestLayerOf(call: object): Layer | undefined {
  let layer: Layer | null | undefined = call;
  for (let depth = 0; depth < MAX_LAYERS && layer; depth++) {
    if ((layer.stream ?? layer.http2Stream) instanceof Duplex) return layer;
    layer = layer.underlyingCalls?.at(-1) ?? layer.call ?? layer.child;
  }
  return undefined;
}

/** Finds the HTTP/2 stream of a server's call, or of a client's call that has found a connection. */
export function http2StreamOf(call: object): Http2Stream | undefined {
  const layer = lowestLayerOf(call);
  return layer?.stream ?? layer?.http2Stream;
}

/** The HTTP/2 code with which a server says that it has not looked at a stream. */
const REFUSED_STREAM = 7;

/** Whether the server may have received a client's call. gRPC opens its stream only once connected. */
export function wasSent(call: object): boolean {
  const stream = http2StreamOf(call);
  return stream !== undefined && stream.rstCode !== REFUSED_STREAM;
}

/** Finds the object that keeps the connection of a client's call alive. */
export function transportOf(call: object): object | undefined {
  return lowestLayerOf(call)?.transport;
}

export function http2ServersOf(server: Server): readonly Http2Server[] {
  const servers: unknown = Reflect.get(server, 'http2Servers');
  return servers instanceof Map ? ([...servers.keys()] as Http2Server[]) : [];
}

/** Sets options that gRPC does not pass on to Node.js. Call it before the server has a port or an injector. */
export function setHttp2Options(server: Server, options: ServerOptions): void {
  Object.assign(Reflect.get(server, 'commonServerOptions') ?? {}, options);
}

type Reader = (chunk: Buffer) => void;

/**
 * Gives a stream's bytes to `read` instead of gRPC, unless gRPC has already read some. Returns the
 * function that gives the stream back, with the bytes that gRPC is to read first.
 */
export function divertReads(stream: Http2Stream, read: Reader): Reader | undefined {
  if (stream.listenerCount('data') !== 1 || stream.readableDidRead) return undefined;
  const toGrpc = stream.listeners('data')[0] as Reader;
  stream.on('data', read).off('data', toGrpc);
  return (rest) => {
    stream.on('data', toGrpc).off('data', read);
    toGrpc(rest);
  };
}

/**
 * Whether gRPC itself cancelled a server's call because a message was too large or failed to
 * decompress. The handler sees only a cancellation, but this side ended the stream without a reset.
 */
export function endedByReceiver(call: { getDeadline(): Date | number }): boolean {
  // An expired deadline ends a call in the same way.
  if (call.getDeadline() !== Infinity) return false;
  const stream = http2StreamOf(call);
  return stream?.writableEnded === true && stream.rstCode === 0;
}
