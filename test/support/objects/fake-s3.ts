import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface S3Request {
  /** As in S3's reference, such as `PutObject`. */
  readonly operation: string;
  readonly key: string;
  readonly headers: IncomingMessage['headers'];
}

/**
 * An error response, or one of these: `cut` does the work and closes the connection halfway through
 * the response, `stall` falls silent there, `hang` does nothing, `html` sends a web page, and
 * `flip` changes a received bit.
 */
export type S3Fault =
  | { status: number; code: string; headers?: Record<string, string> }
  | { status: number; body: string }
  | 'cut'
  | 'stall'
  | 'hang'
  | 'html'
  | 'flip';

type Reply = readonly [status: number, body?: string | Buffer, headers?: Record<string, string>];

/** Dummy credentials. They also keep a client away from this machine's own, and from its role. */
export const S3_ENV = {
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'testsecret',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/nonexistent',
  AWS_SHARED_CREDENTIALS_FILE: '/nonexistent',
};

/** The method, `/` if there is a key, and the parameter that selects the operation. */
const OPERATIONS: Readonly<Record<string, string>> = {
  GET: 'ListObjectsV2',
  GETuploads: 'ListMultipartUploads',
  'GET/': 'GetObject',
  'HEAD/': 'HeadObject',
  'PUT/': 'PutObject',
  'DELETE/': 'DeleteObject',
  'POST/uploads': 'CreateMultipartUpload',
  'PUT/uploadId': 'UploadPart',
  'POST/uploadId': 'CompleteMultipartUpload',
  'DELETE/uploadId': 'AbortMultipartUpload',
};

const MARK = 'x-amz-meta-upload';

const md5 = (bytes: Buffer): Buffer => createHash('md5').update(bytes).digest();
const etagOf = (bytes: Buffer): string => `"${md5(bytes).toString('hex')}"`;
const tag = (name: string, ...inner: string[]): string => `<${name}>${inner.join('')}</${name}>`;
const text = (name: string, value: string | number | boolean): string =>
  tag(name, String(value).replaceAll('&', '&amp;').replaceAll('<', '&lt;'));
/** Like S3, it repeats the caller's credentials. */
const errorXml = (code: string): string =>
  tag('Error', text('Code', code), text('Message', `token ${S3_ENV.AWS_SECRET_ACCESS_KEY}`));

/** An S3 server in memory, with the one bucket `backups`. It checks no signatures. */
export class FakeS3 {
  readonly env = S3_ENV;
  readonly objects = new Map<string, Buffer>();
  /** Multipart uploads that are neither complete nor aborted. */
  readonly uploads = new Map<string, { key: string; parts: Buffer[]; mark?: string }>();
  readonly requests: S3Request[] = [];
  pageSize = 1000;
  /** Makes deletions answer with a delete marker. */
  isVersioned = false;
  fault: (request: S3Request) => S3Fault | undefined = () => undefined;
  #uploadCount = 0;
  readonly #marks = new WeakMap<Buffer, string>();
  readonly #server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => this.#serve(request, Buffer.concat(chunks), response));
  });

  static async start(): Promise<FakeS3> {
    const s3 = new FakeS3();
    await once(s3.#server.listen(0, '127.0.0.1'), 'listening');
    return s3;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, 'close');
  }

  #serve(
    { url = '', method = '', headers }: IncomingMessage,
    body: Buffer,
    out: ServerResponse,
  ): void {
    const { pathname, searchParams: query } = new URL(url, 'http://127.0.0.1');
    const inHost = headers.host?.startsWith('backups.') === true ? '/backups' : '';
    const [, bucket, ...path] = decodeURIComponent(inHost + pathname).split('/');
    const key = path.join('/');
    const selector = ['uploads', 'uploadId'].find((name) => query.has(name)) ?? '';
    const request = { operation: OPERATIONS[method + (key && '/') + selector] ?? '', key, headers };
    this.requests.push(request);
    const fault = this.fault(request);
    if (fault === 'hang') return;
    if (fault === 'flip') body[0]! ^= 1;
    const sum = headers['content-md5'];
    let reply: Reply;
    if (typeof fault === 'object')
      reply =
        'body' in fault
          ? [fault.status, fault.body]
          : [fault.status, errorXml(fault.code), fault.headers ?? {}];
    else if (fault === 'html') reply = [200, '<html><p>Log in</p></html>'];
    else if (bucket !== 'backups') reply = [404, errorXml('NoSuchBucket')];
    else if (sum && sum !== md5(body).toString('base64')) reply = [400, errorXml('BadDigest')];
    else reply = this.#run(request, query, body);
    const [status, content = '', extra] = reply;
    const bytes = typeof content === 'string' ? Buffer.from(content) : content;
    out.writeHead(status, { 'content-length': bytes.length, ...extra });
    if (fault !== 'cut' && fault !== 'stall') out.end(bytes);
    else if (bytes.length === 0) out.destroy();
    else out.write(bytes.subarray(0, bytes.length >> 1), () => fault === 'cut' && out.destroy());
  }

  #run(request: S3Request, query: URLSearchParams, body: Buffer): Reply {
    const { operation, key } = request;
    if (query.has('uploadId')) return this.#continueUpload(request, query, body);
    switch (operation) {
      case 'ListObjectsV2':
        return this.#list(query);
      case 'GetObject':
      case 'HeadObject':
        return this.#get(request);
      case 'PutObject':
        this.objects.set(key, body);
        return [200, '', { etag: etagOf(body) }];
      case 'DeleteObject':
        this.objects.delete(key);
        return [204, '', this.isVersioned ? { 'x-amz-delete-marker': 'true' } : {}];
      case 'CreateMultipartUpload':
        this.uploads.set(String(++this.#uploadCount), {
          key,
          parts: [],
          mark: String(request.headers[MARK]),
        });
        return [200, tag('InitiateMultipartUploadResult', text('UploadId', this.#uploadCount))];
      case 'ListMultipartUploads': {
        const found = [...this.uploads]
          .filter(([, one]) => one.key.startsWith(query.get('prefix') ?? ''))
          .map(([id, one]) => tag('Upload', text('Key', one.key), text('UploadId', id)));
        return [200, tag('ListMultipartUploadsResult', ...found)];
      }
      default:
        return [501, errorXml('NotImplemented')];
    }
  }

  #continueUpload({ operation, key }: S3Request, query: URLSearchParams, body: Buffer): Reply {
    const id = query.get('uploadId') ?? '';
    const { parts, mark = '' } = this.uploads.get(id) ?? {};
    if (parts === undefined) return [404, errorXml('NoSuchUpload')];
    if (operation === 'UploadPart') {
      parts[Number(query.get('partNumber')) - 1] = body;
      return [200, '', { etag: etagOf(body) }];
    }
    this.uploads.delete(id);
    if (operation === 'AbortMultipartUpload') return [204];
    const listed = body.toString().match(/[0-9a-f]{32}/g);
    if (listed?.join() !== parts.map((part) => md5(part).toString('hex')).join())
      return [400, errorXml('InvalidPart')];
    if (parts.slice(0, -1).some((part) => part.length < 5 * 2 ** 20))
      return [400, errorXml('EntityTooSmall')];
    const object = Buffer.concat(parts);
    this.objects.set(key, object);
    this.#marks.set(object, mark);
    return [200, tag('CompleteMultipartUploadResult', text('Key', key))];
  }

  #get({ key, headers }: S3Request): Reply {
    const object = this.objects.get(key);
    if (object === undefined) return [404, errorXml('NoSuchKey')];
    const etag = etagOf(object);
    const [, first, last] = /^bytes=(\d+)-(\d*)$/.exec(headers.range ?? '') ?? [];
    if (first === undefined) return [200, object, { etag, [MARK]: this.#marks.get(object) ?? '' }];
    const part = object.subarray(Number(first), last ? Number(last) + 1 : undefined);
    if (part.length === 0) return [416, errorXml('InvalidRange')];
    const range = `bytes ${first}-${Number(first) + part.length - 1}/${object.length}`;
    return [206, part, { etag, 'content-range': range }];
  }

  #list(query: URLSearchParams): Reply {
    const prefix = query.get('prefix') ?? '';
    const names = [...this.objects.keys()]
      .filter((key) => key.startsWith(prefix))
      .map(
        (key) =>
          (query.has('delimiter') && key.slice(0, key.indexOf('/', prefix.length) + 1)) || key,
      )
      .filter((name) => name > (query.get('continuation-token') ?? ''));
    const left = [...new Set(names)].sort();
    const page = left.slice(0, this.pageSize);
    const entries = page.map((name) =>
      name.endsWith('/') && name !== prefix
        ? tag('CommonPrefixes', text('Prefix', name))
        : tag('Contents', text('Key', name), text('Size', this.objects.get(name)?.length ?? 0)),
    );
    const hasMore = left.length > page.length;
    if (hasMore) entries.push(text('NextContinuationToken', page.at(-1) ?? ''));
    return [200, tag('ListBucketResult', text('IsTruncated', hasMore), ...entries)];
  }
}
