import type {
  ClusterMetadata,
  MetadataChange,
} from '../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import type { PasswordHash, User } from '../../../src/core/security/security-state.js';
import { hashPassword } from '../../../src/host/security/scrypt.js';
import { after, clusterOfSize } from '../metadata/states.js';

/** The metadata of a cluster named `test`, to which a test applies entries directly. */
export class TestMetadata {
  #state = clusterOfSize(1);
  readonly current = (): ClusterMetadata => this.#state;

  constructor(...changes: readonly MetadataChange[]) {
    this.apply(...changes);
  }

  apply(...changes: readonly MetadataChange[]): void {
    this.#state = changes.reduce(after, this.#state);
  }
}

/** Hashes a password with parameters that take no time. */
export function cheapHash(password: string): Promise<PasswordHash> {
  return hashPassword(password, { cost: 2, blockSize: 1, parallelism: 1 });
}

export function putUser(name: string, fields: Partial<User> = {}): MetadataChange {
  const user = { name, grants: [], disabled: false, ...fields };
  return { kind: 'put-user', edit: 'create', user };
}

export function createNamespace(name: string): MetadataChange {
  const { id: _, ...spec } = DEFAULT_NAMESPACE;
  return { kind: 'create-namespace', namespace: { ...spec, name } };
}
