import { badUsage } from '../../core/errors.js';
import type { ObjectEntry, ObjectStore } from './object-store.js';
import { rechunk } from './rechunk.js';
import { S3Call, type S3Job, type S3Target } from './s3-call.js';

/** The SDK would take an ARN or a suffix such as `--x-s3` as an instruction to use another host. */
const BUCKET = /^(?!.*--\w+-s3$)[a-z0-9][\w.-]{0,254}$/i;
const NAMES_PER_CALL = 1000;

interface S3Options extends S3Target {
  /** Has no slash at either end, and may be empty. */
  readonly prefix: string;
  /** Where credentials and the region come from. */
  readonly env?: NodeJS.ProcessEnv;
}

/**
 * Opens a bucket, without a request. Failures that only an operator can correct, such as a missing
 * bucket or wrong credentials, are KV_CONFIG_INVALID.
 */
export async function openS3Store({
  prefix,
  env = process.env,
  ...target
}: S3Options): Promise<ObjectStore> {
  const keyOf = (name: string): string => (prefix && name ? `${prefix}/${name}` : prefix + name);
  const locate = (name: string): string =>
    `s3://${target.bucket}/${keyOf(name)}`.replace(/\/$/, '');
  if (!BUCKET.test(target.bucket))
    throw badUsage(`${JSON.stringify(target.bucket)} is not the name of a general purpose bucket`);
  // Some servers resolve these parts, and would leave the prefix or the bucket.
  if (prefix !== '' && /(^|\/)\.{0,2}(\/|$)/.test(prefix))
    throw badUsage(
      `${JSON.stringify(locate(''))} has a part that is empty, "." or "..": remove it`,
    );
  const variables = JSON.stringify(env);
  const start = (job: S3Job): S3Call => new S3Call(variables, target, job);
  return {
    locate,
    async *list(folder) {
      yield* start({ kind: 'list', key: keyOf(folder) }).rest<ObjectEntry[]>();
    },
    async read(name, use, { maxBytes = Infinity } = {}) {
      using call = start({ kind: 'read', key: keyOf(name), maxBytes });
      const bytes = await call.next<number>();
      return bytes === undefined ? undefined : await use({ bytes, chunks: call.rest() });
    },
    async write(name, content, signal) {
      using call = start({ kind: 'write', key: keyOf(name), bytes: content.bytes });
      await call.next(undefined, signal);
      // A transfer would save a copy, but V8 slows all typed arrays once a buffer is detached.
      for await (const chunk of rechunk(content, locate(name))) await call.next(chunk, signal);
      await call.next(undefined, signal);
    },
    async remove(names) {
      let keepsVersions = false;
      for (let at = 0; at < names.length; at += NAMES_PER_CALL) {
        using call = start({
          kind: 'remove',
          keys: names.slice(at, at + NAMES_PER_CALL).map(keyOf),
        });
        if (await call.next<boolean>()) keepsVersions = true;
      }
      return { keepsVersions };
    },
  };
}
