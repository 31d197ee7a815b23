import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { badUsage, KvError } from '../../core/errors.js';
import { profileRefusal } from '../../core/views/slow-views.js';

/** A longer profile samples less often, because the node stands still while it encodes the samples. */
const SAMPLES_MAX = 10_000;

let isRunning = false;

/**
 * Samples the main thread, and returns a gzipped `.cpuprofile`. The inspector's session is inside the
 * process, so no port opens. @throws KvError
 */
export async function cpuProfile(durationMs: number, remainingMs: number): Promise<Uint8Array> {
  const refusal = profileRefusal(durationMs);
  if (refusal !== undefined) throw refusal;
  if (durationMs >= remainingMs)
    throw badUsage("the call's deadline must be longer than the profile");
  if (!process.features.inspector)
    throw new KvError(
      'KV_PLAN_REFUSED',
      "the node's Node.js was built without the inspector: use an official build",
    );
  const { Session } = await import('node:inspector/promises');
  if (isRunning)
    throw new KvError(
      'KV_PLAN_REFUSED',
      'the node is already taking a profile: try again when that has ended',
    );
  const session = new Session();
  isRunning = true;
  try {
    session.connect();
    await session.post('Profiler.enable');
    const interval = Math.round(1000 * Math.max(1, durationMs / SAMPLES_MAX));
    await session.post('Profiler.setSamplingInterval', { interval });
    await session.post('Profiler.start');
    await setTimeout(durationMs, undefined, { ref: false });
    const { profile } = await session.post('Profiler.stop');
    return await promisify(gzip)(JSON.stringify(profile));
  } finally {
    session.disconnect();
    isRunning = false;
  }
}
