import type { RangesView } from './status-views.js';

/** Describes whether full disks block all or some writes. Empty if they block none. */
export function refusedWritesText({ readOnly, total }: RangesView): string {
  if (readOnly === 0) return '';
  return readOnly === total ? 'writes refused' : 'some writes refused';
}
