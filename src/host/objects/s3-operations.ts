import { createHash, randomUUID } from 'node:crypto';
import * as sdk from '@aws-sdk/client-s3';
import { expected } from '../../core/errors.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { Content, ObjectEntry } from './object-store.js';
import { rechunk } from './rechunk.js';
import { diagnose, NOT_S3 } from './s3-failures.js';
import type { S3Requests } from './s3-requests.js';

const PART_BYTES = 8 * 1024 * 1024;
const MAX_PARTS = 10_000;
const PARTS_AT_ONCE = 3;
const DELETES_AT_ONCE = 32;

export async function* listFolder(s3: S3Requests): AsyncIterable<ObjectEntry[]> {
  const { Bucket, Key } = s3.object;
  const Prefix = Key && `${Key}/`;
  for (let token: string | undefined; ;) {
    const page = await s3.send(
      new sdk.ListObjectsV2Command({ Bucket, Prefix, Delimiter: '/', ContinuationToken: token }),
    );
    const { IsTruncated, NextContinuationToken: next, Contents = [], CommonPrefixes = [] } = page;
    if (IsTruncated !== false && (!next || next === token)) throw s3.failure(NOT_S3);
    // Consoles mark a folder with an object that has an empty name.
    yield [
      ...Contents.map((one) => ({
        name: one.Key?.slice(Prefix.length) ?? '',
        isFolder: false,
        bytes: one.Size,
      })),
      ...CommonPrefixes.map((one) => ({
        name: one.Prefix?.slice(Prefix.length, -1) ?? '',
        isFolder: true,
      })),
    ].filter(({ name }) => !/^\.{0,2}$|\//.test(name));
    if (IsTruncated === false) return;
    token = next;
  }
}

/** Takes one request, and one more from where it stopped whenever the connection is cut. */
export async function download(s3: S3Requests, maxBytes: number): Promise<Content | undefined> {
  const get = (at: number): Promise<sdk.GetObjectCommandOutput | 'NoSuchKey' | 'InvalidRange'> => {
    const range = `bytes=${at}-${maxBytes === Infinity ? '' : Math.max(0, maxBytes - 1)}`;
    const input = { Range: range === 'bytes=0-' ? undefined : range, ...s3.object };
    return s3.send(new sdk.GetObjectCommand(input), ['NoSuchKey', 'InvalidRange']);
  };
  const first = await get(0);
  if (first === 'NoSuchKey') return undefined;
  if (first === 'InvalidRange') return { bytes: 0, chunks: [] };
  const bytes = Number(first.ContentRange?.split('/')[1] ?? first.ContentLength);
  if (!Number.isSafeInteger(bytes)) throw s3.failure(NOT_S3);
  const end = Math.min(bytes, maxBytes);

  async function* chunks({ Body, ETag }: sdk.GetObjectCommandOutput): AsyncIterable<Uint8Array> {
    for (let at = 0, backOff = s3.retries(); ;) {
      const from = at;
      let cause: unknown = { code: 'ECONNRESET' };
      try {
        for await (const chunk of Body as AsyncIterable<Uint8Array>) {
          yield chunk.subarray(0, end - at);
          if ((at += chunk.length) > end) break;
        }
      } catch (error) {
        cause = error;
      }
      if (at >= end) return;
      if (at > from) backOff = s3.retries();
      await backOff(cause);
      const next = await get(at);
      if (typeof next === 'string' || next.ETag !== ETag)
        throw s3.failure({ why: 'it was replaced or deleted during the download' });
      if (at > 0 && !next.ContentRange?.startsWith(`bytes ${at}-`))
        throw s3.failure({ why: 'the download was cut, and the server cannot resume it' });
      Body = next.Body;
    }
  }
  return { bytes, chunks: chunks(first) };
}

export async function upload(s3: S3Requests, content: Content): Promise<void> {
  const size = Math.max(PART_BYTES, Math.ceil(content.bytes / MAX_PARTS));
  const parts = rechunk(content, s3.url, { size });
  if (content.bytes > size) return uploadParts(s3, parts);
  for await (const part of parts) {
    const { ETag } = await s3.send(new sdk.PutObjectCommand({ ...s3.object, ...checked(part) }));
    if (ETag === undefined) throw s3.failure(NOT_S3);
  }
}

async function uploadParts(s3: S3Requests, parts: AsyncIterable<Buffer>): Promise<void> {
  const { Bucket, Key } = s3.object;
  const abort = (UploadId?: string): Promise<unknown> =>
    s3.tidy(new sdk.AbortMultipartUploadCommand({ Bucket, Key, UploadId }));
  // A name has one writer, so these are left from a process that was killed.
  const left = await s3.tidy(new sdk.ListMultipartUploadsCommand({ Bucket, Prefix: Key }));
  for (const one of left?.Uploads ?? []) if (one.Key === Key) await abort(one.UploadId);
  const Metadata = { upload: randomUUID() };
  const { UploadId } = await s3.send(
    new sdk.CreateMultipartUploadCommand({ Bucket, Key, Metadata }),
  );
  if (UploadId === undefined) throw s3.failure(NOT_S3);
  const sent: Promise<sdk.UploadPartOutput>[] = [];
  const buffers: Buffer[] = [];
  try {
    for await (const part of parts) {
      await sent.at(-PARTS_AT_ONCE);
      const buffer = (buffers[sent.length % PARTS_AT_ONCE] ??= Buffer.alloc(part.length));
      const body = checked(buffer.subarray(0, part.copy(buffer)));
      const sending = s3.send(
        new sdk.UploadPartCommand({ Bucket, Key, UploadId, PartNumber: sent.length + 1, ...body }),
      );
      // Its failure is thrown where it is awaited.
      sending.catch(expected);
      sent.push(sending);
    }
    const Parts = (await Promise.all(sent)).map(({ ETag }, i) => ({ ETag, PartNumber: i + 1 }));
    const completed = await s3.send(
      new sdk.CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload: { Parts } }),
      ['NoSuchUpload'],
    );
    if (completed !== 'NoSuchUpload') return;
    // An attempt whose response was lost may have completed it.
    const stored = await s3.send(new sdk.HeadObjectCommand(s3.object), ['NotFound']);
    if (stored === 'NotFound' || stored.Metadata?.['upload'] !== Metadata.upload)
      throw s3.failure(diagnose({ name: completed }));
  } catch (error) {
    await Promise.allSettled(sent);
    await abort(UploadId);
    throw error;
  }
}

/** Some servers accept a wrong CRC or SHA-256, but check this. */
function checked(Body: Buffer): { Body: Buffer; ContentMD5: string } {
  return { Body, ContentMD5: createHash('md5').update(Body).digest('base64') };
}

/** Returns whether the bucket answered with delete markers, behind which the old versions stay. */
export async function removeAll(objects: readonly S3Requests[]): Promise<boolean> {
  let isMarked = false;
  await eachAtOnce(objects, DELETES_AT_ONCE, async (s3) => {
    const reply = await s3.send(new sdk.DeleteObjectCommand(s3.object), ['NoSuchKey']);
    if (reply !== 'NoSuchKey' && reply.DeleteMarker === true) isMarked = true;
  });
  return isMarked;
}
