/** The parts of an error of the SDK or a socket that we read. Its message may quote credentials. */
export interface SdkError {
  readonly name?: string;
  readonly code?: unknown;
  readonly Region?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> };
}

export interface Diagnosis {
  readonly why: string;
  /** `settings` needs an operator, and so does `credentials` if loading them again does not help. */
  readonly kind?: 'transient' | 'settings' | 'credentials' | undefined;
}

export const NOT_S3: Diagnosis = {
  why: 'the response is not from S3; check the endpoint',
  kind: 'settings',
};

/** The first row that matches the status and code applies. */
const CAUSES: readonly (readonly [RegExp, Diagnosis['kind'], string])[] = [
  [/NoSuchBucket/, 'settings', 'the bucket does not exist; create it, or correct its name'],
  [
    /CredentialsProvider/,
    'credentials',
    'found no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile or role',
  ],
  [
    /PathStyle|SecondLevelDomain|VirtualHost|InvalidPathAccess/,
    'settings',
    "the server wants the bucket's name in the host; set --s3-addressing virtual",
  ],
  [
    /SlowDown|Throttl|TooManyRequests|LimitExceeded|^429/,
    'transient',
    'the server keeps asking for fewer requests; try again later',
  ],
  [
    /^(?!5\d\d KMS\.\w*(Internal|Unavailable|Timeout)).*KMS/,
    'settings',
    "the bucket's encryption key cannot be used; check its state and its policy in KMS",
  ],
  [
    /AccountProblem|AllAccessDisabled|NotSignedUp|InvalidPayer/,
    'settings',
    "the bucket's account is blocked; ask the provider",
  ],
  [/InvalidBucketName/, 'settings', "the server does not accept the bucket's name; correct it"],
  [/KeyTooLong/, 'settings', 'the name is too long; choose a shorter prefix'],
  [
    /NotImplemented|MethodNotAllowed/,
    'settings',
    'the server does not offer this operation; check that it supports the S3 API',
  ],
  [/RequestTimeout/, 'transient', 'the data keeps arriving too slowly; check the network'],
  [/RenewalFailed/, 'transient', 'the credentials cannot be renewed; check the profile or role'],
  [/Expired|TokenRefresh/, 'credentials', 'the credentials have expired; renew them'],
  [
    /AccessKey|Signature|Token|INVALID_CHAR/,
    'credentials',
    'the credentials are wrong; check the access key, its secret and any token',
  ],
  [/TimeTooSkewed/, 'transient', "this machine's clock differs from the server's; synchronise it"],
  [/InvalidObjectState/, 'settings', 'it is archived; restore it from its storage class first'],
  [/Quota|^507/, undefined, 'the bucket is full; free space, or raise its quota'],
  [
    /^40[13]|AccessDenied/,
    'credentials',
    'access is denied; check the credentials and their policy',
  ],
  [
    /LocationConstraint|HeaderMalformed/,
    'settings',
    'the bucket is in another region; check AWS_REGION',
  ],
  [/^3/, 'settings', 'the bucket is elsewhere; check the endpoint and AWS_REGION'],
  [
    /CERT|_VERIFY_/,
    'settings',
    "the server's certificate is not accepted; check it, or name its authority in NODE_EXTRA_CA_CERTS",
  ],
  [
    /EPROTO|ERR_SSL_WRONG|HPE_/,
    'settings',
    "the server speaks another protocol; check the endpoint's scheme and port",
  ],
  [
    /BadDigest|SHA256Mismatch|IncompleteBody/,
    'transient',
    'the data keeps arriving damaged; check the network',
  ],
  [/NoSuchUpload/, undefined, 'the server has lost the upload; try again'],
  [
    /ECONNRESET|EPIPE|PREMATURE/,
    'transient',
    'the connection was cut; check the server and the network',
  ],
  [/ENOENT|EACCES/, 'credentials', 'a file or address is not accessible; check the AWS_ variables'],
  [
    /^5(?!01)|InternalError|OperationAborted|RequestConflict/,
    'transient',
    'the server keeps failing; check its log, or try again later',
  ],
  [
    /Timeout|^408|^E[A-Z_]+$/,
    'transient',
    'the server does not respond; check it and the endpoint',
  ],
  [/^\d+$/, NOT_S3.kind, NOT_S3.why],
  [/^\d/, undefined, "the server refused the request; look up this code in the server's manual"],
];

export function diagnose({ name, code, $metadata }: SdkError): Diagnosis {
  const word = /^(?!Error$|Unknown(Error)?$)[a-z][\w.]{0,79}$/i.exec(
    typeof code === 'string' ? code : (name ?? ''),
  );
  const facts = `${$metadata?.httpStatusCode ?? ''} ${word?.[0] ?? ''}`.trim();
  const [, kind, why] =
    CAUSES.find(([pattern]) => pattern.test(facts)) ??
    ([
      0,
      'settings',
      'the settings are not valid; check the endpoint, the AWS_ variables and the profile',
    ] as const);
  return { kind, why: facts ? why.replace(/;|$/, ` (${facts})$&`) : why };
}
