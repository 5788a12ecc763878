/**
 * One OpenTelemetry trace that follows a request through the log into another thread. Threads do not share
 * a trace context, so it is propagated in the same way as between services: as text next to the data. Here
 * the text is stored in a job.
 *
 * Needs `@opentelemetry/api` and `@opentelemetry/sdk-trace-node`.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import {
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import {
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
  type SpanExporter,
} from '@opentelemetry/sdk-trace-node';
import { attach, open } from '../index.ts';

interface Mail {
  readonly order: string;
  /** The headers of W3C Trace Context. */
  readonly trace: Record<string, string>;
}

// Each thread has its own provider. A real exporter would send the spans to a collector.
const exporter: SpanExporter = {
  export(spans, done) {
    spans.forEach(print);
    done({ code: 0 });
  },
  async shutdown() {},
};
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();

async function main(): Promise<void> {
  const tango = await open();
  const orders = await tango.map<string, string>('orders');
  const mail = await tango.jobs<Mail>('mail');
  const worker = new Worker(new URL(import.meta.url), { workerData: tango.handle });
  const ended = once(worker, 'exit');

  // The transaction function runs in the caller's context, even if it is delayed or retried.
  const place = (order: string) =>
    tango.transact(() => {
      const headers = {};
      propagation.inject(context.active(), headers);
      orders.setSync(order, 'placed');
      mail.addSync({ order, trace: headers });
    });

  const server = createServer((request, response) => {
    const caller = propagation.extract(ROOT_CONTEXT, request.headers);
    const handle = () => traced('place order', SpanKind.PRODUCER, () => place('order 1'));
    traced('POST /orders', SpanKind.SERVER, handle, caller).then(
      () => response.writeHead(201).end(),
      () => response.writeHead(500).end(),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');

  const { port } = server.address() as AddressInfo;
  const traceparent = '00-0123456789abcdef0123456789abcdef-00000000000000aa-01';
  await fetch(`http://127.0.0.1:${port}/orders`, { method: 'POST', headers: { traceparent } });
  await ended;
  console.log(`order 1 is ${orders.get('order 1')}`);
  server.close();
  await tango.close();
}

async function mailer(): Promise<void> {
  const tango = await attach(workerData);
  const orders = await tango.map<string, string>('orders');
  const mail = await tango.jobs<Mail>('mail');
  const stop = new AbortController();
  await mail.work(
    async (job) => {
      const confirm = () =>
        tango.transact(() => {
          orders.setSync(job.data.order, 'confirmed');
          job.finishSync();
        });
      const producer = propagation.extract(ROOT_CONTEXT, job.data.trace);
      await traced('confirm order', SpanKind.CONSUMER, confirm, producer);
      stop.abort();
    },
    { signal: stop.signal },
  );
  await tango.close();
}

function traced(
  name: string,
  kind: SpanKind,
  run: () => Promise<void>,
  parent = context.active(),
): Promise<void> {
  return trace.getTracer('shop').startActiveSpan(name, { kind }, parent, async (span) => {
    try {
      await run();
    } catch (error) {
      span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) });
      throw error;
    } finally {
      span.end();
    }
  });
}

function print(span: ReadableSpan): void {
  const { traceId, spanId } = span.spanContext();
  const ids = `trace ${traceId}, span ${spanId}, parent ${span.parentSpanContext?.spanId}`;
  console.log(`${isMainThread ? 'main' : 'worker'}: ${span.name}, ${ids}`);
}

await (isMainThread ? main() : mailer());
await provider.shutdown();
