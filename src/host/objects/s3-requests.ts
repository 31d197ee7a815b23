import http from 'node:http';
import https from 'node:https';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import {
  S3Client,
  type $Command,
  type S3ClientResolvedConfig,
  type ServiceInputTypes,
  type ServiceOutputTypes,
} from '@aws-sdk/client-s3';
import { KvError } from '../../core/errors.js';
import { pause } from '../../env/pause.js';
import { withinOrFail } from '../../env/within.js';
import { Backoff } from '../../stdx/backoff.js';
import { inertLine } from '../../stdx/inert-text.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { SystemClock } from '../system-clock.js';
import type { S3Target } from './s3-call.js';
import { diagnose, type Diagnosis, type SdkError } from './s3-failures.js';

const LIMITS = { baseMs: 100, silenceMs: 30_000 };
/** An endpoint that has never responded is probably mistyped, so it gets fewer. */
const ATTEMPTS = { transient: 10, unproven: 3, credentials: 2, settings: 1 };
/** No retry starts later than this after the first failure. */
const RETRY_MS = 60_000;
/** The same from the first attempt, for an endpoint that has never responded. */
const UNPROVEN_MS = 5_000;
/** Ends a request whose connection is never quite silent. */
const REQUEST_MS = 600_000;

type Command<I extends ServiceInputTypes, O extends ServiceOutputTypes> = $Command<
  I,
  O,
  S3ClientResolvedConfig,
  ServiceInputTypes,
  ServiceOutputTypes
>;

interface RawResponse {
  statusCode: number;
  body: Readable;
}

interface Bucket {
  client?: Promise<S3Client> | undefined;
  region?: string;
  hasResponded?: boolean;
}

const clock = new SystemClock();
const buckets = new LruCache<string, Bucket>({ maxEntries: 16 });
const agents = {
  httpAgent: new http.Agent({ keepAlive: true }),
  httpsAgent: new https.Agent({ keepAlive: true }),
};

/** Sends the requests of one operation on one key, with deadlines and retries. */
export class S3Requests {
  readonly object: { readonly Bucket: string; readonly Key: string };
  readonly url: string;
  readonly #target: S3Target;
  readonly #bucket: Bucket;
  readonly #action: string;
  readonly #signal: AbortSignal;

  constructor(target: S3Target, job: { action: string; key: string; signal: AbortSignal }) {
    this.object = { Bucket: target.bucket, Key: job.key };
    this.url = `s3://${target.bucket}/${job.key}`;
    this.#target = target;
    this.#action = job.action;
    this.#signal = job.signal;
    this.#bucket = buckets.get(JSON.stringify(target)) ?? {};
    buckets.set(JSON.stringify(target), this.#bucket);
  }

  /** Returns the response, or the code of an error that is `accepted`. @throws KvError */
  async send<I extends ServiceInputTypes, O extends ServiceOutputTypes, C extends string = never>(
    command: Command<I, O>,
    accepted: readonly C[] = [],
  ): Promise<O | NoInfer<C>> {
    for (const backOff = this.retries(); ;)
      try {
        return await this.#attempt(command, this.#signal);
      } catch (error) {
        const code = accepted.find((one) => one === (error as SdkError).name);
        if (code !== undefined) return code;
        await backOff(error);
      }
  }

  /** Tries once, even after a cancellation. A failure only leaves parts for the lifecycle rule. */
  tidy<I extends ServiceInputTypes, O extends ServiceOutputTypes>(
    command: Command<I, O>,
  ): Promise<O | undefined> {
    return this.#attempt(command, AbortSignal.timeout(LIMITS.silenceMs)).catch(() => undefined);
  }

  /** Returns a function that waits for the next attempt, or throws if there is to be none. */
  retries(): (error: unknown) => Promise<void> {
    const bucket = this.#bucket;
    const { baseMs } = this.#target.limits ?? LIMITS;
    const backoff = new Backoff({ nextFloat: Math.random }, { baseMs, maxMs: 100 * baseMs });
    const failures = { transient: 0, unproven: 0, credentials: 0, settings: 0, region: 0 };
    const startMs = clock.monotonicMs();
    let untilMs: number | undefined;
    return async (thrown) => {
      const error = thrown as SdkError;
      const diagnosis = diagnose(error);
      if (this.#signal.aborted) throw this.failure({ why: 'it was cancelled' });
      bucket.hasResponded ||= error.$response !== undefined;
      let { kind = 'settings' }: { kind?: keyof typeof ATTEMPTS | undefined } = diagnosis;
      if (kind !== 'transient') bucket.client = undefined;
      else if (!bucket.hasResponded) kind = 'unproven';
      // A redirect may name a region, but never a host.
      const region = error.$response?.headers?.['x-amz-bucket-region'] ?? error.Region ?? '';
      if (kind === 'settings' && /^[a-z][a-z\d-]{1,30}$/.test(region) && failures.region++ === 0) {
        bucket.region = region;
        return;
      }
      untilMs ??= clock.monotonicMs() + RETRY_MS;
      const isLate = clock.monotonicMs() > (kind === 'unproven' ? startMs + UNPROVEN_MS : untilMs);
      if (++failures[kind] >= ATTEMPTS[kind] || isLate) throw this.failure(diagnosis);
      await pause(clock, backoff.nextMs(), this.#signal);
    };
  }

  failure({ why, kind = 'transient' }: Diagnosis): KvError {
    const at = this.#target.endpoint?.replace(/^(\w+:\/\/)(.*@)?/, ' at $1') ?? '';
    const code = kind === 'transient' ? 'KV_IO_FAILED' : 'KV_CONFIG_INVALID';
    return new KvError(code, inertLine(`cannot ${this.#action} ${this.url}${at}: ${why}`));
  }

  async #attempt<I extends ServiceInputTypes, O extends ServiceOutputTypes>(
    command: Command<I, O>,
    abortSignal: AbortSignal,
  ): Promise<O> {
    const bucket = this.#bucket;
    const client = await (bucket.client ??= newClient(this.#target, bucket.region));
    const late = (name: string) => () => Object.assign(new Error(), { name });
    await withinOrFail(
      clock,
      { ms: LIMITS.silenceMs, late: late('CredentialsProviderTimeout') },
      client.config.credentials(),
    ).catch((error: unknown) => {
      // A role's service that worked before is probably restarting.
      throw bucket.hasResponded && (error as SdkError).name === 'CredentialsProviderError'
        ? late('RenewalFailed')()
        : error;
    });
    const response = await withinOrFail(
      clock,
      { ms: REQUEST_MS, late: late('Timeout') },
      client.send(command, { abortSignal }),
    );
    bucket.hasResponded = true;
    return response;
  }
}

async function newClient(
  { endpoint, addressing, limits = LIMITS }: S3Target,
  region?: string,
): Promise<S3Client> {
  const silent = (): void => undefined;
  region ??= process.env['AWS_REGION'] || process.env['AWS_DEFAULT_REGION'];
  // The SDK asks the profile and then the instance, whose region means nothing to another server.
  if (endpoint === undefined) region ||= await new S3Client().config.region().catch(() => '');
  const client = new S3Client({
    // If it is wrong, the first response names the bucket's.
    region: region || 'us-east-1',
    // By default, the bucket's name has no influence on the host.
    forcePathStyle: addressing !== 'virtual',
    maxAttempts: 1,
    // The SDK passes this to its providers, which then read a file of credentials again.
    ...{ ignoreCache: true },
    expectContinueHeader: false,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler: {
      connectionTimeout: limits.silenceMs / 4,
      socketTimeout: limits.silenceMs,
      ...agents,
    },
    logger: { debug: silent, info: silent, warn: silent, error: silent },
    ...(endpoint !== undefined && { endpoint }),
  });
  client.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        const result = await next(args);
        if (commandName !== 'GetObjectCommand')
          await exposeLateFailure(result.response as RawResponse, commandName);
        return result;
      },
    { step: 'deserialize', priority: 'low' },
  );
  return client;
}

/**
 * A server may send status 200 and blanks while it works, and then an error or nothing more. The SDK
 * takes that for a success unless the body is empty or its last bytes are exactly `</Error>`.
 */
async function exposeLateFailure(response: RawResponse, commandName?: string): Promise<void> {
  if (response.statusCode !== 200) return;
  let body = (await text(response.body)).trim();
  if (/^(<\?xml[^>]*>\s*)?<Error[\s>]/.test(body)) response.statusCode = 503;
  else if (commandName === 'CompleteMultipartUploadCommand' && !/Result\s*>$/.test(body)) body = '';
  response.body = Readable.from([Buffer.from(body)]);
}
