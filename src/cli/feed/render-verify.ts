import { encodeKey } from '../../host/key-encoding.js';
import { countOf } from '../../stdx/wording.js';
import { showKey } from '../output/show-key.js';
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

/** Renders the first differences, the verdict and what to do next. */
export function renderVerify(report: VerifyReport, title: string, isMended: boolean): string {
  const { keys, examples, unsettled } = report;
  const wrong = wrongKeys(report);
  const lines = examples.map(({ kind, key }) => `${kind.padEnd(9)}  ${showKey(key)}`);
  const more = wrong + unsettled - examples.length;
  if (more > 0) lines.push(`and ${more} more`);
  const verdict =
    wrong + unsettled === 0
      ? 'equals its source'
      : `${isMended ? 'had' : 'has'} ${differencesText(report)}`;
  lines.push(`compared ${countOf(keys, 'key')}: ${title} ${verdict}`);
  if (wrong > 0)
    lines.push(
      isMended
        ? `mended ${countOf(wrong, 'key')}`
        : 'to correct the copy and delete its extra keys, add --mend',
    );
  if (unsettled > 0)
    lines.push('unsettled keys kept changing: compare again while no client writes');
  return `${lines.join('\n')}\n`;
}
