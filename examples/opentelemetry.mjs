// Turns each operation of the library into an OpenTelemetry span. It runs with SDK 2.12 and 3.
//
//   npm install @opentelemetry/api @opentelemetry/sdk-trace @opentelemetry/context-async-hooks
//   KV_ENDPOINTS=127.0.0.1:7401 node examples/opentelemetry.mjs
import { tracingChannel } from 'node:diagnostics_channel';
import { context, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { ConsoleSpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { connect } from 'kv';

// Use your own exporter here. This one prints the spans.
const provider = new TracerProvider({
  spanProcessors: [new SimpleSpanProcessor({ exporter: new ConsoleSpanExporter() })],
});
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
const tracer = trace.getTracer('kv');

const spans = new WeakMap();
tracingChannel('kv:operation').subscribe({
  // This runs in the caller's context, so the span becomes a child of the caller's.
  start(message) {
    const { operation, namespace } = message;
    // Keys may be personal data, so they stay out of the span.
    const attributes = {
      'db.system.name': 'kv',
      'db.operation.name': operation,
      'db.namespace': namespace,
    };
    spans.set(
      message,
      tracer.startSpan(`${operation} ${namespace}`, { kind: SpanKind.CLIENT, attributes }),
    );
  },
  asyncEnd(message) {
    const { result, error } = message;
    const span = spans.get(message);
    if (span === undefined) return;
    if (error === undefined)
      span.setAttributes({
        'kv.coordinator': result.coordinator,
        'kv.coordinator_ms': result.tookMs,
      });
    else
      span
        .setAttribute('error.type', error.code ?? error.name)
        .setStatus({ code: SpanStatusCode.ERROR });
    span.end();
  },
});

const kv = await connect();
await tracer.startActiveSpan('checkout', async (span) => {
  await kv.put('order:1', 'paid');
  await kv.get('order:1');
  await kv.get('order:1', { namespace: 'missing' }).catch((error) => console.log(error.code));
  span.end();
});
await kv.close();
await provider.shutdown();
