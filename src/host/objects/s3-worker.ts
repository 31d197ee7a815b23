/** The S3 thread. The build bundles the SDK into this file. */
import { once, setMaxListeners } from 'node:events';
import { parentPort, type MessagePort } from 'node:worker_threads';
import { asKvError } from '../../core/errors.js';
import { rechunk } from './rechunk.js';
import type { S3Job, S3Reply, S3Target } from './s3-call.js';
import { download, listFolder, removeAll, upload } from './s3-operations.js';
import { S3Requests } from './s3-requests.js';

interface Call {
  readonly port: MessagePort;
  readonly target: S3Target;
  readonly job: S3Job;
}

/** Replies to the caller, and waits for its next message. */
type Exchange = (value?: unknown) => Promise<Uint8Array | undefined>;

async function serve({ port, target, job }: Call): Promise<void> {
  const abort = new AbortController();
  const { signal } = abort;
  setMaxListeners(0, signal);
  port.on('close', () => abort.abort());
  const reply = (message: S3Reply): void => port.postMessage(message);
  const receive = async (): ReturnType<Exchange> =>
    ((await once(port, 'message', { signal })) as [{ chunk?: Uint8Array }])[0].chunk;
  try {
    await receive();
    const requests = (key: string): S3Requests =>
      new S3Requests(target, { action: job.kind, key, signal });
    await run(job, requests, (value) => {
      reply({ value });
      return receive();
    });
    reply({});
  } catch (error) {
    const { code, message } = asKvError(error);
    reply({ error: { code, message } });
  }
}

async function run(
  job: S3Job,
  requests: (key: string) => S3Requests,
  exchange: Exchange,
): Promise<void> {
  if (job.kind === 'remove') {
    await exchange(await removeAll(job.keys.map(requests)));
    return;
  }
  const s3 = requests(job.key);
  if (job.kind === 'write') return upload(s3, { bytes: job.bytes, chunks: received(exchange) });
  if (job.kind === 'list') {
    for await (const page of listFolder(s3)) await exchange(page);
    return;
  }
  const content = await download(s3, job.maxBytes);
  if (content === undefined) return;
  await exchange(content.bytes);
  const wanted = { bytes: Math.min(content.bytes, job.maxBytes), chunks: content.chunks };
  for await (const chunk of rechunk(wanted, s3.url, { isShared: true })) await exchange(chunk);
}

async function* received(exchange: Exchange): AsyncIterable<Uint8Array> {
  for (let chunk; (chunk = await exchange()) !== undefined;) yield chunk;
}

parentPort?.on('message', (call: Call) => void serve(call));
