import type { RoutedCaller } from '../../core/security/routed-caller.js';
import type { Clock } from '../../env/clock.js';
import type { RoutedMethod } from '../../rpc/caller-header.js';
import type { Connection } from '../../rpc/connection.js';
import type { AdminCaller } from '../../rpc/grpc-admin-calls.js';
import { pollTicks } from './poll-ticks.js';

/** Sends a router's calls to a node on behalf of one of its clients. */
export function actingCaller(
  connection: Connection,
  caller: RoutedCaller | undefined,
  clock: Clock,
): AdminCaller {
  const routed = <Q, R>(method: RoutedMethod<Q, R>): RoutedMethod<Q, R> => ({ ...method, caller });
  const acting: AdminCaller = {
    target: connection.target,
    unary: (method, request, ms) => connection.unary(routed(method), request, ms),
    mutate: (method, request, ms) => connection.mutate(routed(method), request, ms),
    // Polling keeps the clients' watches from using up the streams of the router's connection.
    watch: (intervalMs, signal) => pollTicks(acting, { clock, intervalMs }, signal),
  };
  return acting;
}
