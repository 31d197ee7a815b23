import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  checkNodeFiles,
  readNodeFiles,
  type NodeFiles,
} from '../../../../src/server/tls/node-certificates.js';
import { assert } from '../../../../src/stdx/assert.js';
import { testAuthority, writeTlsDir } from '../../../support/security/certificates.js';
import { temporaryDir } from '../../../support/temporary-dir.js';

const authority = await testAuthority();
const [n1, n2] = await Promise.all([authority.node('n1'), authority.node('n2')]);

function load(directory: string, name: string): NodeFiles {
  const owner = { kind: 'node', name } as const;
  const files = readNodeFiles(directory, owner);
  assert(files !== undefined, 'the directory has files');
  return checkNodeFiles(files, { directory, owner, cluster: 'kv', nowMs: Date.now() });
}

describe('in a directory that nodes share', () => {
  const shared = (): string => writeTlsDir(writeTlsDir(temporaryDir(), n1, 'n1'), n2, 'n2');

  it('each node reads the pair with its name', () => {
    const dir = shared();
    expect(['n1', 'n2'].map((name) => load(dir, name).own.name)).toEqual(['n1', 'n2']);
  });

  it('node.crt comes first', () => {
    expect(load(writeTlsDir(shared(), n1), 'n1').names.cert).toBe('node.crt');
  });

  it.each(['n3', 'ca'])('the node %s is told that it has no pair', (name) => {
    expect(() => load(shared(), name)).toThrow(`has no certificate for ${name}`);
  });

  it('an error names the file that was read', () => {
    const dir = writeTlsDir(shared(), n2, 'n1');
    expect(() => load(dir, 'n1')).toThrow('n1.crt: the certificate is for node n2');
    rmSync(join(dir, 'n2.key'));
    expect(() => load(dir, 'n2')).toThrow(`cannot read ${join(dir, 'n2.key')}`);
  });
});
