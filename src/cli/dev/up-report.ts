import type { ErrorCode } from '../../core/errors.js';
import type { DevState } from '../../host/dev-state.js';

/** The startup result that the background supervisor sends to `kv dev up`. */
export type UpReport =
  | { readonly ok: true; readonly state: DevState }
  | {
      readonly ok: false;
      readonly code: ErrorCode;
      readonly message: string;
      readonly hints: readonly string[];
    };
