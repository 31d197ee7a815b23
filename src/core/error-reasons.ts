/**
 * Tells apart the errors of one code that callers treat differently, so that no caller reads a
 * message. The names cross the wire: add to them, but never rename one.
 */
export const ERROR_REASONS = [
  // The connection failed.
  ...['refused', 'unresolved', 'no-route', 'no-response', 'closed', 'not-kv', 'other-node'],
  // The handshake failed. `own-` blames the certificate of the end that dials.
  ...['no-tls', 'untrusted', 'own-untrusted', 'expired', 'own-expired', 'authority-expired'],
  ...['not-yet-valid', 'wrong-name'],
  // A peer was refused.
  ...['revoked', 'other-history'],
  // A caller was refused. A spare is a node that is not a member, so no range depends on it.
  ...['tls-required', 'login-required', 'wrong-password', 'bad-certificate', 'bad-subject'],
  ...['login-revoked', 'spare-revoked'],
  // The other end's release is too old for any request, or lacks this one's method.
  ...['older-release', 'missing-method'],
  // A file was refused.
  ...['first-row-too-large'],
  // Other transactions held the keys, or more wait for them than can be served in time.
  ...['contention', 'surplus'],
  // An owner of a partition reaches no quorum, although the node that has asked it may.
  'cut-off',
  // A feature waits for `kv cluster upgrade --finish`.
  'unfinished-upgrade',
] as const;

export type ErrorReason = (typeof ERROR_REASONS)[number];

interface FactTypes {
  /** A program's own error may have a reason of its own. */
  readonly reason: ErrorReason | (string & {});
  readonly subject: string;
  readonly brief: string;
  readonly highestBoot: number;
  readonly isFinal: boolean;
}

/**
 * The facts as the published types show them. A program's subclass of `KvError` may declare them again,
 * as fields or getters and without `override`, which only a type that maps a list of names allows.
 * The build strips the exact types, by their tags.
 */
export type OpenFacts = {
  readonly [Name in 'reason' | 'subject' | 'brief' | 'highestBoot' | 'isFinal']?:
    | FactTypes[Name]
    | undefined;
};

/** What callers need to know of an error besides its code. Each field is absent unless it applies. */
export interface ErrorFacts extends OpenFacts {
  /** @internal */
  readonly reason?: ErrorReason | undefined;
  /** The node or address that the error is about. @internal */
  readonly subject?: string | undefined;
  /** The message without its title, list of replicas and advice, for callers that add their own. @internal */
  readonly brief?: string | undefined;
  /** For KV_ROLLED_BACK and KV_CLONE: the highest boot that the node is known to have reached. @internal */
  readonly highestBoot?: number | undefined;
  /** For a refused serial write: whether no other copy of the request can still apply. @internal */
  readonly isFinal?: boolean | undefined;
}
