import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import type { AuditPage, AuditQuery } from '../../../src/core/security/audit-views.js';
import { AuditFiles } from '../../../src/server/audit/audit-files.js';
import { formatLine } from '../../../src/server/audit/audit-line.js';
import { readPage } from '../../../src/server/audit/audit-page.js';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'kv-audit-'));
  return () => rmSync(folder, { recursive: true });
});

function filesOf(fileBytes: number): AuditFiles {
  return new AuditFiles({
    folder,
    name: 'a',
    fileBytes,
    filesKept: 3,
    syncs: false,
    reserveBytes: 0,
  });
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}

/** Records of uneven length, whose epoch and time are their number. */
function lines(from: number, to: number): string {
  const line = (epoch: number): string =>
    formatLine(
      {
        atMs: epoch,
        epoch,
        fact: { action: 'a.b', outcome: 'ok', target: 'é'.repeat(epoch % 300) },
      },
      'n1',
    );
  return range(from, to).map(line).join('');
}

async function pagesOf(files: AuditFiles, query: Partial<AuditQuery> = {}): Promise<AuditPage[]> {
  const page = await readPage(files, { data: false, sinceMs: 0, forwards: false, ...query }, '');
  const rest = page.more ? await pagesOf(files, { ...query, position: page.next }) : [];
  return query.forwards === true ? [page, ...rest] : [...rest, page];
}

function numbersIn(pages: readonly AuditPage[]): number[] {
  return pages.flatMap(({ records }) => records.map(({ epoch }) => epoch));
}

describe('audit files', () => {
  it('rotate across restarts, and only their owner can read them', async () => {
    for (const i of range(0, 10)) await filesOf(280).append(lines(i, i + 1));
    expect(readdirSync(folder)).toEqual(['a-000003.jsonl', 'a-000004.jsonl', 'a-000005.jsonl']);
    for (const name of readdirSync(folder))
      expect(statSync(join(folder, name)).mode & 0o777).toBe(0o600);
    expect(numbersIn(await pagesOf(filesOf(280)))).toEqual(range(4, 10));
  });

  it('give a follower the new records after a rollback has removed its file', async () => {
    for (const i of range(0, 4)) await filesOf(280).append(lines(i, i + 1));
    const position = (await pagesOf(filesOf(280))).at(-1)?.position;
    rmSync(join(folder, 'a-000002.jsonl'));
    const files = filesOf(1_000);
    await files.append(lines(9, 10));
    expect(numbersIn(await pagesOf(files, { forwards: true, position }))).toContain(9);
  });

  it('give every record once in both directions, across chunks and files', async () => {
    const files = filesOf(700_000);
    for (const i of range(0, 8)) await files.append(lines(i * 500, (i + 1) * 500));
    const backwards = await pagesOf(files);
    expect(backwards.length).toBeGreaterThan(5);
    expect(numbersIn(backwards)).toEqual(range(0, 4000));
    expect(numbersIn(await pagesOf(files, { forwards: true, position: 0 }))).toEqual(
      range(0, 4000),
    );
    expect(numbersIn(await pagesOf(files, { sinceMs: 2500 }))).toEqual(range(2500, 4000));
  });

  it('tell a follower that rotation has overtaken it', async () => {
    const files = filesOf(1);
    await files.append(lines(0, 1));
    const follow = { forwards: true, position: (await pagesOf(files))[0]!.position };
    await files.append(lines(1, 2));
    expect(await pagesOf(files, follow)).toMatchObject([
      { overtaken: false, records: [{ epoch: 1 }] },
    ]);
    for (const i of range(2, 5)) await files.append(lines(i, i + 1));
    expect((await pagesOf(files, follow))[0]).toMatchObject({
      overtaken: true,
      records: [{ epoch: 2 }],
    });
  });

  it.each([
    ['a line cut by a crash', '{"time":"19'],
    ['JSON that is no record', '{"time":1}\nnull\n'],
    ['zeroes longer than a chunk', '\0'.repeat(600_000)],
  ])('keep the records around %s, and report it', async (_, damage) => {
    const files = filesOf(1_000_000);
    await files.append(lines(0, 2));
    appendFileSync(join(folder, 'a-000001.jsonl'), damage);
    await files.append(lines(2, 4));
    for (const query of [{}, { forwards: true, position: 0 }]) {
      const pages = await pagesOf(files, query);
      expect(numbersIn(pages)).toEqual(range(0, 4));
      expect(pages.some(({ damagedLines }) => damagedLines > 0)).toBe(true);
    }
  });

  it('continue after an operator has deleted them', async () => {
    const files = filesOf(1_000);
    await files.append(lines(0, 1));
    rmSync(folder, { recursive: true });
    expect(numbersIn(await pagesOf(files))).toEqual([]);
    await files.append(lines(1, 2));
    expect(numbersIn(await pagesOf(files))).toEqual([1]);
  });
});
