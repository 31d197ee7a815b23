import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Contexts } from '../../../src/cli/security/contexts.js';
import {
  chooseDestination,
  type Choice,
  type Destination,
} from '../../../src/cli/security/destination.js';
import type { Variables } from '../../../src/stdx/variables.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const CONFIG = `current = "prod"
[contexts.prod]
endpoints = ["n1", "n2:7400"]
ca = "/ca"
cert = "/admin"
cert-key = "/key"
[contexts.app]
endpoints = "a1"
ca = "/ca"
user = "app"
password-file = "/saved"
`;
const PROD = {
  context: 'prod',
  endpoint: 'n1:7400,n2:7400',
  login: { ca: '/ca', cert: '/admin', 'cert-key': '/key' },
};
const APP = {
  context: 'app',
  endpoint: 'a1:7400',
  login: { ca: '/ca', user: 'app', 'password-file': '/saved' },
};
const ELSEWHERE = { endpoint: 'x', login: {}, skipped: 'prod' };

function homeWith(config: string | Buffer) {
  const home = temporaryDir();
  mkdirSync(join(home, 'kv'));
  writeFileSync(join(home, 'kv', 'config.toml'), config);
  return { XDG_CONFIG_HOME: home };
}

describe('the destination of a command', () => {
  it.each<[Choice, Variables, Destination]>([
    [{}, {}, PROD],
    [{}, { KV_CONTEXT: 'app' }, APP],
    [{ context: 'prod' }, { KV_CONTEXT: 'app', KV_ENDPOINTS: 'x', KV_USER: 'bob' }, PROD],
    [{ context: 'none' }, {}, { endpoint: undefined, login: {} }],
    [{ endpoint: 'N2' }, { KV_ENDPOINTS: 'x' }, { ...PROD, endpoint: 'N2' }],
    [{ endpoint: 'x' }, {}, ELSEWHERE],
    [{ endpoint: 'n1,x' }, {}, { ...ELSEWHERE, endpoint: 'n1,x' }],
    [{}, { KV_ENDPOINTS: 'x' }, ELSEWHERE],
    [{ endpoint: 'x' }, { KV_CONTEXT: 'prod' }, ELSEWHERE],
    [{ endpoint: 'x', ca: '/x' }, {}, { endpoint: 'x', login: { ca: '/x' } }],
    [{ endpoint: 'x', context: 'prod' }, {}, { ...PROD, endpoint: 'x' }],
    [{}, { KV_ENDPOINTS: 'x', KV_CONTEXT: 'prod' }, { ...PROD, endpoint: 'x' }],
    [{ cert: '/bob' }, { KV_USER: 'eve' }, { ...PROD, login: { ca: '/ca', cert: '/bob' } }],
    [{ context: 'app', user: 'bob' }, {}, { ...APP, login: { ca: '/ca', user: 'bob' } }],
    [{ context: 'app' }, { KV_PASSWORD: 'p' }, { ...APP, login: { ca: '/ca', user: 'app' } }],
    [
      { context: 'app' },
      { KV_PASSWORD: 'p', KV_PASSWORD_FILE: '/p' },
      { ...APP, login: { ...APP.login, 'password-file': '/p' } },
    ],
  ])('follows from the flags %j and the variables %j', async (flags, env, expected) => {
    expect(await chooseDestination(flags, { ...homeWith(CONFIG), ...env })).toEqual(expected);
  });

  it('is never another cluster when the context is unknown', async () => {
    await expect(chooseDestination({ context: 'prd' }, homeWith(CONFIG))).rejects.toThrow(
      'did you mean prod?',
    );
  });
});

describe('the file of contexts', () => {
  it('is read as Windows saves it, and saved privately', async () => {
    const env = homeWith(Buffer.from(`\uFEFF${CONFIG.replaceAll('\n', '\r\n')}`, 'utf16le'));
    const contexts = new Contexts(env);
    await contexts.save();
    expect(new Contexts(env).all).toEqual(new Contexts(homeWith(CONFIG)).all);
    expect(statSync(contexts.file).mode & 0o777).toBe(0o600);
  });

  it('takes paths relative to itself', () => {
    const env = homeWith(CONFIG.replace('/ca', 'ca.crt'));
    expect(new Contexts(env).named('prod').ca).toBe(join(env.XDG_CONFIG_HOME, 'kv', 'ca.crt'));
  });

  it.each([
    ['ca =', 'cacert =', 'context prod: unknown key "cacert"'],
    ['"/ca"', '""', 'context prod: set ca to text'],
    ['"a1"', '"a1:x"', 'context app: "a1:x" is not an address'],
    ['"prod"', 'prod', 'config.toml:1:11: put text in quotes'],
  ])('is refused if %s becomes %s', (right, wrong, message) => {
    expect(() => new Contexts(homeWith(CONFIG.replace(right, wrong)))).toThrow(message);
  });
});
