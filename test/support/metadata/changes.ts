import { KvError } from '../../../src/core/errors.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../../src/core/metadata/cluster-view.js';
import { assert } from '../../../src/stdx/assert.js';

/** Returns the KvError that the promise rejects with. */
export async function failureOf(promise: Promise<unknown>): Promise<KvError> {
  const outcome: unknown = await promise.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (outcome instanceof KvError) return outcome;
  throw new Error('expected a KvError', { cause: outcome });
}

/** A harmless change that updates a member's release. */
export const release =
  (text: string, name: string) =>
  ({ metadata }: ClusterView): MetadataChange => {
    const member = metadata.members.find((candidate) => candidate.name === name);
    assert(member !== undefined, `${name} is a member`);
    const { state: _state, tokens: _tokens, joinedEpoch: _joined, ...descriptor } = member;
    return { kind: 'update', member: { ...descriptor, release: text } };
  };
