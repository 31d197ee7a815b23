import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { loadLogin, loadTls } from '../../../src/cli/security/load-login.js';
import { promptPassword, readPasswordFile } from '../../../src/cli/security/password.js';
import { isPrivate } from '../../../src/host/secret-file.js';
import { testAuthority, writeTlsDir } from '../../support/security/certificates.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const authority = await testAuthority();
const [app, other] = [await authority.user('app'), await authority.user('other')];

function fileOf(contents: string | Buffer, mode = 0o600): string {
  const path = join(temporaryDir(), 'a file');
  writeFileSync(path, contents);
  chmodSync(path, mode);
  return path;
}

describe('the files of a login', () => {
  it.each<[string, (text: string) => string | Buffer]>([
    ['a byte order mark', (text) => `\uFEFF${text}`],
    ['CRLF', (text) => text.replaceAll('\n', '\r\n')],
    ['UTF-16', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['empty lines', (text) => text.replaceAll('\n', '\n \n')],
    ['no final newline', (text) => text.slice(0, -1)],
  ])('may be saved with %s', async (_, saved) => {
    const [ca, cert, key, password] = [app.ca, app.cert, app.key, ' pä ss \n'].map((text) =>
      fileOf(saved(text)),
    );
    const login = { ca, cert, 'cert-key': key, user: 'app', 'password-file': password };
    expect(await loadLogin(login, {})).toEqual({
      tls: app,
      files: login,
      user: 'app',
      password: ' pä ss ',
    });
  });

  it('include the key beside the certificate, or inside its file', () => {
    const ca = fileOf(app.ca);
    expect(loadTls({ ca, cert: join(writeTlsDir(temporaryDir(), app, 'app'), 'app.crt') })).toEqual(
      app,
    );
    expect(loadTls({ ca, cert: fileOf(app.cert + app.key) })).toEqual(app);
  });

  it('are refused with the chmod to type if others can read a secret', () => {
    const open = fileOf(app.cert + app.key, 0o644);
    expect(() => loadTls({ ca: fileOf(app.ca, 0o644), cert: open })).toThrow(`chmod 600 '${open}'`);
    expect(() => readPasswordFile(open)).toThrow(`chmod 600 '${open}'`);
  });

  it.each([
    [0o400, 1000, 5, true],
    [0o640, 1000, 5, false],
    [0o640, 0, 5, true],
    [0o640, 0, 6, false],
    [0o440, 0, 0, true],
    [0o444, 0, 0, false],
    [0o660, 0, 5, false],
    [0o604, 0, 5, false],
  ])('with mode %i, owner %i and group %i are private to group 5: %s', (...row) => {
    const [mode, uid, gid, expected] = row;
    expect(isPrivate({ mode, uid, gid }, [5])).toBe(expected);
  });

  it('are named when they are the wrong ones', () => {
    const [ca, cert] = [fileOf(app.ca), fileOf(app.cert)];
    expect(() => loadTls({ ca: cert })).toThrow("is not an authority's");
    expect(() => loadTls({ ca, cert: ca })).toThrow("pass a user's");
    expect(() => loadTls({ ca, cert })).toThrow('pass --cert-key');
    expect(() => loadTls({ ca, cert, 'cert-key': fileOf(other.key) })).toThrow('is not the key of');
    expect(() => loadTls({ ca: fileOf(app.ca + app.ca.slice(0, 200)) })).toThrow('damaged');
    expect(() => loadTls({ ca: '/dev/zero' })).toThrow('larger than 1 MiB');
    expect(() => loadTls({ user: 'app' })).toThrow('only over TLS');
    expect(() => readPasswordFile(fileOf('a\nb\n'))).toThrow('several lines');
    expect(() => readPasswordFile(fileOf('\n'))).toThrow('is empty');
  });
});

describe('the password prompt', () => {
  const type = (keys: string) => {
    const [input, output] = [new PassThrough(), new PassThrough()];
    const password = promptPassword('Password: ', { input, output });
    input.write(keys);
    return { password, output };
  };

  it('allows corrections and shows nothing', async () => {
    const { password, output } = type('secrex\x7ft\r');
    expect(await password).toBe('secret');
    expect(String(output.read(output.readableLength))).toBe('Password: \n');
  });

  it('stops at Ctrl-C', async () => {
    await expect(type('sec\x03').password).rejects.toThrow('interrupted');
  });
});
