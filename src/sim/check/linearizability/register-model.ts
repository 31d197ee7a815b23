import type { Model } from './model.js';

/** The register's content after a write. */
export interface Content {
  readonly value: string | undefined;
  /** Earliest possible expiry. */
  readonly expiresFromMs: number;
}

export type RegisterOperation =
  /** `content` is an index into the contents, where 0 means empty. */
  | { readonly kind: 'write'; readonly content: number }
  /** A read that found this value. */
  | { readonly kind: 'value'; readonly value: string | undefined }
  /** A read that found that a value exists. */
  | { readonly kind: 'present' }
  /** A read that found a tombstone. */
  | { readonly kind: 'deleted' }
  /** A read that found this value expired while no clock was past `highestWallMs`. */
  | {
      readonly kind: 'expired';
      readonly value: string | undefined;
      readonly highestWallMs: number;
    }
  /** A read that found nothing, for any reason. */
  | { readonly kind: 'absent'; readonly highestWallMs: number };

/**
 * A register whose state is an index into `contents`, where 0 means empty. A value that may have
 * expired can be read as absent. The version rules check that it does not reappear.
 */
export function registerModel(contents: readonly Content[]): Model<number, RegisterOperation> {
  return {
    initial: 0,
    isRead: ({ kind }) => kind !== 'write',
    step: (state, operation) => {
      if (operation.kind === 'write') return operation.content;
      return shows(contents[state]!, operation) ? state : undefined;
    },
  };
}

/** Whether this content can explain the read's result. */
export function shows(
  { value, expiresFromMs }: Content,
  read: Exclude<RegisterOperation, { readonly kind: 'write' }>,
): boolean {
  switch (read.kind) {
    case 'value':
      return value !== undefined && value === read.value;
    case 'present':
      return value !== undefined;
    case 'deleted':
      return value === undefined;
    case 'expired':
      return value === read.value && expiresFromMs <= read.highestWallMs;
    case 'absent':
      return expiresFromMs <= read.highestWallMs;
  }
}
