import { vi } from 'vitest';
import { HintService } from '../../src/node/hints/hint-service.js';

/**
 * Disables hints, which would hide a planted bug by delivering most missed writes.
 *
 * This also applies to the control run without the bug. Restore all mocks afterwards.
 */
export function keepNoHints(): void {
  vi.spyOn(HintService.prototype, 'keep').mockImplementation((_, done) => {
    done?.(false);
  });
}
