import { encodeKey } from '../../host/key-encoding.js';
import { countOf } from '../../stdx/wording.js';
import { showKey } from '../output/show-key.js';
import type { MirrorPair } from './loop-guard.js';
import { DIFFERENCES, wrongKeys, type VerifyReport } from './verify.js';

/** Returns text such as `3 missing keys, 1 extra key`. */
export function differencesText(report: VerifyReport): string {
  const kinds = DIFFERENCES.filter((kind) => report[kind] > 0);
  return kinds.map((kind) => countOf(report[kind], `${kind} key`)).join(', ');
}

/** Returns the facts of a comparison for JSON. */
export function verifyItem(report: VerifyReport, isMended: boolean): object {
  const examples = report.examples.map(({ kind, key }) => {
    const { text, encoding } = encodeKey(key, 'utf8');
    return { kind, key: text, encoding };
  });
  return { ...report, mended: isMended ? wrongKeys(report) : 0, examples };
}

/** Names the keys that a mirror covers in its target. */
export function titleOf({ target, worker }: MirrorPair): string {
  return worker ? `share ${worker.index}/${worker.count} of ${target.title}` : target.title;
}

/** Renders the first differences, the verdict and what to do next. */
export function renderVerify(report: VerifyReport, pair: MirrorPair, isMended: boolean): string {
  const { keys, examples, unsettled } = report;
  const wrong = wrongKeys(report);
  const lines = examples.map(({ kind, key }) => `${kind.padEnd(9)}  ${showKey(key)}`);
  const more = wrong + unsettled - examples.length;
  if (more > 0) lines.push(`and ${more} more`);
  const verdict =
    wrong + unsettled === 0
      ? 'equals its source'
      : `${isMended ? 'had' : 'has'} ${differencesText(report)}`;
  lines.push(`compared ${countOf(keys, 'key')} of the source, ${pair.source.title}`);
  lines.push(`the target, ${titleOf(pair)}, ${verdict}`);
  if (wrong > 0) lines.push(isMended ? `mended ${countOf(wrong, 'key')}` : mendAdvice(report));
  if (unsettled > 0)
    lines.push('unsettled keys kept changing: compare again while no client writes');
  return `${lines.join('\n')}\n`;
}

function mendAdvice({ keys, different, extra }: VerifyReport): string {
  if (different + extra === 0) return 'to copy the missing keys, add --mend';
  if (keys === 0)
    return 'the source is empty, so the target may hold the only copy: check -n and the endpoints';
  return `if that is the right source and it has lost nothing, add --mend, which ${lossText({ different, extra })} in the target`;
}

/** Returns text such as `deletes 3 keys and overwrites 1 key`. */
export function lossText(
  { different, extra }: Pick<VerifyReport, 'different' | 'extra'>,
  some = '',
): string {
  return Object.entries({ deletes: extra, overwrites: different })
    .flatMap(([verb, count]) => (count > 0 ? `${verb} ${some}${countOf(count, 'key')}` : []))
    .join(' and ');
}
