import { status as codes, type Server, type ServerWritableStream } from '@grpc/grpc-js';
import {
  HealthCheckResponse_ServingStatus as Status,
  HealthService,
  type HealthCheckRequest,
  type HealthCheckResponse,
  type HealthServer,
} from '../../generated/grpc/health/v1/health.js';

/** The empty name stands for the whole server. */
const SERVICES = ['', 'kv.v1.Kv', 'kv.v1.Admin', 'kv.v1.Restore', 'kv.v1.Security', 'kv.v1.Users'];

/** Adds grpc.health.v1, initially NOT_SERVING, and returns a function that sets the status. */
export function addHealthService(server: Server): (serving: boolean) => void {
  let status: Status = Status.NOT_SERVING;
  const watchers = new Set<ServerWritableStream<HealthCheckRequest, HealthCheckResponse>>();
  const handlers: HealthServer = {
    check: ({ request }, respond) => {
      if (SERVICES.includes(request.service)) respond(null, { status });
      else respond({ code: codes.NOT_FOUND, details: 'unknown service' });
    },
    list: (_, respond) => {
      respond(null, { statuses: Object.fromEntries(SERVICES.map((name) => [name, { status }])) });
    },
    watch: (call) => {
      const isKnown = SERVICES.includes(call.request.service);
      // The protocol keeps the watch of an unknown service open.
      call.write({ status: isKnown ? status : Status.SERVICE_UNKNOWN });
      if (!isKnown) return;
      watchers.add(call);
      call.once('close', () => watchers.delete(call));
    },
  };
  server.addService(HealthService, handlers);
  return (serving) => {
    const next = serving ? Status.SERVING : Status.NOT_SERVING;
    if (next === status) return;
    status = next;
    for (const watcher of watchers) watcher.write({ status });
  };
}
