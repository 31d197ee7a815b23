import type { AuditPage, AuditQuery, AuditRecord } from '../../core/security/audit-views.js';
import type { AuditFiles, Chunk } from './audit-files.js';
import { keyLabel, parseLine } from './audit-line.js';

/** Chunks searched per call, so that a filter that matches little cannot time out. */
const CHUNKS_MAX = 16;

/** Reads on until a chunk has matching records. `secret` is the one that hashed the keys. */
export async function readPage(
  files: AuditFiles,
  query: AuditQuery,
  secret: string,
): Promise<AuditPage> {
  const { forwards, sinceMs } = query;
  const matches = matcherOf(query, secret);
  const position = query.position ?? (await files.before()).end;
  let page: AuditPage = {
    records: [],
    position,
    next: position,
    more: true,
    damagedLines: 0,
    overtaken: false,
  };
  for (let i = 0; i < CHUNKS_MAX && page.more && page.records.length === 0; i++) {
    const chunk: Chunk = await (forwards ? files.after(page.next) : files.before(page.next));
    const all = chunk.lines.flatMap((line) => parseLine(line) ?? []);
    const recent = all.filter(({ time }) => Date.parse(time) >= sinceMs);
    const isTooOld = !forwards && all.length > 0 && recent.length === 0;
    page = {
      records: recent.filter(matches),
      position,
      next: forwards ? chunk.end : chunk.start,
      more: chunk.more && !isTooOld,
      damagedLines: page.damagedLines + chunk.lines.length - all.length,
      overtaken: page.overtaken || chunk.overtaken === true,
    };
  }
  return page;
}

function matcherOf(
  { user, action, outcome, key }: AuditQuery,
  secret: string,
): (record: AuditRecord) => boolean {
  const labels = key && [
    keyLabel(key, { keys: 'hashed', secret }),
    keyLabel(key, { keys: 'plain', secret }),
  ];
  return (record) =>
    (user === undefined || record.user === user) &&
    (action === undefined || record.action === action || record.action.startsWith(`${action}.`)) &&
    (outcome === undefined || record.outcome === outcome) &&
    (labels === undefined || labels.includes(record.key ?? ''));
}
