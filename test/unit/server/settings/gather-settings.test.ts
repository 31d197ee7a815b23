import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  gatherSettings,
  type RawSettings,
} from '../../../../src/server/settings/gather-settings.js';

let dir: string;
let file: string;

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'kv-settings-'));
  file = join(dir, 'kv.toml');
});

afterAll(() => {
  rmSync(dir, { recursive: true });
});

type Values = Readonly<Record<string, unknown>>;

function valuesOf(settings: RawSettings): Values {
  return Object.fromEntries(Object.entries(settings).map(([name, { value }]) => [name, value]));
}

function inFile(content: string | Uint8Array): Values {
  writeFileSync(file, content);
  return valuesOf(gatherSettings({ flags: {}, env: {}, file }));
}

function inVariables(env: Readonly<Record<string, string>>): Values {
  return valuesOf(gatherSettings({ flags: {}, env, file: undefined }));
}

/** Returns the error lines for a settings file, without its path. */
function complaint(content: string | Uint8Array): readonly string[] {
  try {
    inFile(content);
  } catch (error) {
    return (error instanceof Error ? error.message : '').replaceAll(`${file}:`, '').split('\n');
  }
  throw new Error('the file was accepted');
}

describe('environment variables', () => {
  it('are ignored if Kubernetes sets them for a service named kv-node', () => {
    const service = {
      KV_NODE_SERVICE_HOST: '10.96.0.12',
      KV_NODE_SERVICE_PORT: '7400',
      KV_NODE_SERVICE_PORT_CLIENTS: '7400',
      KV_NODE_PORT: 'tcp://10.96.0.12:7400',
      KV_NODE_PORT_7400_TCP: 'tcp://10.96.0.12:7400',
      KV_NODE_PORT_7400_TCP_PROTO: 'tcp',
      KV_NODE_PORT_7400_TCP_PORT: '7400',
      KV_NODE_PORT_7400_TCP_ADDR: '10.96.0.12',
      KV_NODE_PORT_9400_UDP: 'udp://10.96.0.12:9400',
      KV_NODE_HEADLESS_SERVICE_HOST: 'None',
      KV_NODE_HEADLESS_PORT: 'tcp://[fd00::1]:7400',
    };
    expect(inVariables({ ...service, KV_NODE_NAME: 'n1' })).toEqual({ name: 'n1' });
  });

  it.each([
    ['KV_NODE_LISTN', 'KV_NODE_LISTEN'],
    ['KV_NODE_PORT', 'KV_NODE_LISTEN'],
    ['KV_NODE_DATA_DIRECTORY', 'KV_NODE_DATA_DIR'],
    ['KV_NODE_SEEDS', 'KV_NODE_JOIN'],
  ])('are rejected if there is no such setting: %s', (name, suggestion) => {
    expect(() => inVariables({ [name]: '7400' })).toThrow(
      `unknown setting: ${name}: did you mean ${suggestion}?`,
    );
  });

  it('are trimmed, and count as unset if empty', () => {
    const env = { KV_NODE_NAME: ' n1\r', KV_NODE_DISK_RESERVE: '1GiB\r\n', KV_NODE_RACK: '' };
    expect(
      inVariables({ ...env, KV_NODE_JOIN: '', KV_NODE_INIT: '\r', KV_NODE_NONE: ' ' }),
    ).toEqual({ name: 'n1', 'disk-reserve': 1024 ** 3 });
  });
});

describe('a path', () => {
  it.each([
    ['~/kv', join(homedir(), 'kv')],
    ['~', homedir()],
    ['./~/kv', './~/kv'],
    ['kv/~', 'kv/~'],
  ])('%s means %s in a flag, a variable and a file', (text, path) => {
    const flags = { 'data-dir': text, 'ready-file': text };
    const expected = { 'data-dir': path, 'ready-file': path };
    expect(valuesOf(gatherSettings({ flags, env: {}, file: undefined }))).toEqual(expected);
    expect(inVariables({ KV_NODE_DATA_DIR: text, KV_NODE_READY_FILE: text })).toEqual(expected);
    expect(inFile(`data-dir = "${text}"\nready-file = '${text}'`)).toEqual(expected);
  });

  it("is rejected if it starts with another user's home directory", () => {
    expect(() => inVariables({ KV_NODE_DATA_DIR: '~kv/data' })).toThrow(
      `KV_NODE_DATA_DIR: "~kv/data" is not valid: use the full path of kv's home directory, or ./~kv/data for the literal name`,
    );
  });

  it('is rejected if some characters could not be decoded', () => {
    expect(() => inVariables({ KV_NODE_DATA_DIR: '/var/M\uFFFDller' })).toThrow(/UTF-8/);
  });
});

describe('a settings file', () => {
  const text = 'name = "n1"\r\ndata-dir = "/var/Müller"\r\n';
  const settings = { name: 'n1', 'data-dir': '/var/Müller' };

  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${text}`)],
    ['UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['UTF-16, big-endian', Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
    ['UTF-8 with CR line endings', Buffer.from(text.replaceAll('\r\n', '\r'))],
  ])('may be saved as %s', (_encoding, bytes) => {
    expect(inFile(bytes)).toEqual(settings);
  });

  it('saved as ANSI is rejected, with the fix, if a value would be misread', () => {
    expect(complaint(Buffer.from('init = true\ndata-dir = "Müller"\n', 'latin1'))).toEqual([
      '2:12: data-dir: the file uses ANSI (Windows-1252) or another legacy encoding: save it as UTF-8',
      '  2 | data-dir = "M\uFFFDller"',
      '    |            ^',
    ]);
    expect(inFile(Buffer.from('# für n1\nname = "n1"\n', 'latin1'))).toEqual({ name: 'n1' });
  });

  it('saved as ANSI and previously misread names the directory that has the data', () => {
    const misread = join(dir, 'M\uFFFDller');
    mkdirSync(misread);
    const [first] = complaint(Buffer.from(`data-dir = "${join(dir, 'Müller')}"`, 'latin1'));
    expect(first).toContain(`this node's data is in ${JSON.stringify(misread)}: rename`);
  });

  it('reports every error with its position, in line order', () => {
    const content = ['name = n1', 'disk-reserve = 0.5', '', 'log-levl = "info"', 'rack = "r1"'];
    expect(complaint(content.join('\r\n'))).toEqual([
      '1:8: put text in quotes ("n1")',
      '  1 | name = n1',
      '    |        ^',
      '2:16: disk-reserve: "0.5" is not valid: add a unit, such as 512MiB, 2GiB or 0',
      '  2 | disk-reserve = 0.5',
      '    |                ^',
      '4:1: unknown setting: key log-levl: did you mean log-level?',
      '  4 | log-levl = "info"',
      '    | ^',
    ]);
  });

  it.each([
    ['"vnodes"  =  0', '1:14: vnodes: "0"'],
    ["# a comment\n\n'rack' = '!'", '3:10: rack: "!"'],
    ['join = [\n  "a:1",\n  "b",\n]', '1:8: join: "a:1,b" is not valid: "b": use HOST'],
    ['name = """\\\n  n1"""\nvnodes = 0', '3:10: vnodes'],
    ['listen.host = "a"', '1:15: listen: use one value, not a table'],
    ['rack = "r"\n[node]\nname = "n1"', '2:1: settings belong at the top level: remove [node]'],
    ['rack = "r"\nrack = "s"', '2:1: duplicate key'],
    ['join = ["a:1"\nname = "n1"\nrack = "r"', '2:1: expected comma or end of structure'],
    ['name = "n1', '1:11: control characters'],
    ['name = \u201Cn1\u201D', '1:8: use straight quotes'],
    ['name =\u00A0"n1"', '1:7: replace the no-break space'],
    ['```toml', '1:1: remove the line with ```'],
    ['init = True', '1:8: use true or false'],
    ['data-dir = "C:\\kv"', '1:16: put a path with backslashes in single quotes'],
    ['name: n1', '1:5: use KEY = VALUE'],
    ['port = 7400', '1:1: unknown setting: key port: did you mean listen?'],
    ['name = ["a", "b"]', '1:8: name: use one value, not a list'],
    ['join = [7400]', '1:8: join: put each list item in quotes'],
    ['name = 2026-01-01', '1:8: name: put the value in quotes'],
  ])('locates the error in %j', (content, reported) => {
    const lines = complaint(`${content}\n`);
    expect(lines[0]).toContain(reported);
    expect(lines).toHaveLength(3);
  });

  it('is rejected if it is binary or missing', () => {
    expect(() => inFile(Uint8Array.of(1, 0, 0, 2, 0, 0, 3))).toThrow(`${file} is not a text file`);
    const none = join(dir, 'none.toml');
    expect(() => gatherSettings({ flags: {}, env: {}, file: none })).toThrow(
      `cannot read ${none}: ENOENT`,
    );
  });
});

describe('a value', () => {
  it.each([
    ['disk-reserve = 0', { 'disk-reserve': 0 }],
    ['disk-reserve = 536_870_912', { 'disk-reserve': 512 * 1024 ** 2 }],
    ['disk-reserve = "512Mi"', { 'disk-reserve': 512 * 1024 ** 2 }],
    ['vnodes = "64"', { vnodes: 64 }],
    ['vnodes = 64.0', { vnodes: 64 }],
    ['rack = 1.10', { rack: '1.10' }],
    ['init = "Yes"', { init: true }],
    ['init = 0', { init: false }],
    ['log-level = "INFO"', { 'log-level': 'info' }],
    ['join = []', { join: [] }],
    ['join = ""', { join: [] }],
    [
      'join = "a:1, b:2,"',
      {
        join: [
          { host: 'a', port: 1 },
          { host: 'b', port: 2 },
        ],
      },
    ],
    [
      'join = ["a:1", "b:2"]',
      {
        join: [
          { host: 'a', port: 1 },
          { host: 'b', port: 2 },
        ],
      },
    ],
    ['name = ["n1"]', { name: 'n1' }],
  ])('is parsed as intended: %s', (content, expected) => {
    expect(inFile(content)).toEqual(expected);
  });

  it.each(['0.5', '100', '1048575', '"100"', '10MB'])(
    'for a size is rejected without a clear unit: %s',
    (size) => {
      const shown = size.startsWith('"') || size.endsWith('B') ? size : `"${size}"`;
      const content = size.endsWith('B') ? `"${size}"` : size;
      expect(complaint(`disk-reserve = ${content}`)[0]).toMatch(
        new RegExp(`1:16: disk-reserve: "?${shown}"? is not valid: (?:add a unit|use a size)`),
      );
    },
  );
});
