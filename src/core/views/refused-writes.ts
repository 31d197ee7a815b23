import type { RangesView } from './status-views.js';

/** Says that full disks keep a cluster from taking writes, or some of them; empty when it takes them all. */
export function refusedWritesText({ readOnly, total }: RangesView): string {
  if (readOnly === 0) return '';
  return readOnly === total ? 'writes refused' : 'writes refused in part';
}
