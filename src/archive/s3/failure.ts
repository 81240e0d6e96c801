/** Classifies an S3 error response, or the lack of a response. */
import { z } from 'zod';
import { messageOf } from '../../base/errors.ts';

export interface S3Failure {
  /**
   * `doubt`: it may have happened, or may work later. `refused`: it did not happen and will not without
   * an operator's help (credentials, bucket, a method the store does not have).
   */
  readonly kind: 'doubt' | 'refused';
  readonly cause: 'full' | 'cold' | 'region' | 'clock' | 'credentials' | 'permission' | 'other';
  /** HTTP status; 0 if the store itself did not respond. */
  readonly status: number;
  readonly name: string;
  /** The store's own answer. */
  readonly why: string;
  /** Where the store says that the bucket is. */
  readonly region: string | null;
}

const retryable = new Set([0, 408, 409, 412, 416, 423, 425, 429]);
const fullNames = /QuotaExceeded|StorageFull|InsufficientCapacity|InsufficientStorage/;
const regionNames = /^(PermanentRedirect|IllegalLocationConstraintException|InvalidRegion)$/;
const credentialNames =
  /^(InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken(Id)?|TokenRefreshRequired|CredentialsProviderError)$/;

const errorSchema = z.object({
  $metadata: z.object({ httpStatusCode: z.number().optional() }).optional(),
  $response: z.object({ headers: z.record(z.string(), z.string()) }).optional(),
  Region: z.string().optional(),
  Code: z.string().optional(),
});

export function s3Failure(error: unknown): S3Failure {
  const name = error instanceof Error ? error.name : 'Error';
  const message = messageOf(error);
  const { $metadata, $response, Region, Code } = errorSchema.safeParse(error).data ?? {};
  const status = $metadata?.httpStatusCode ?? 0;
  // It becomes a part of AWS's host name.
  const region = /^[a-z0-9-]+$/.exec($response?.headers['x-amz-bucket-region'] ?? Region ?? '')?.[0] ?? null;
  if (status >= 400 && Code === undefined) {
    // A gateway responds in place of a store that is down, and a proxy may refuse to pass the request on.
    const why = `status ${status} without an S3 error code, probably from a gateway or a proxy`;
    return { kind: 'doubt', cause: 'other', status: 0, name, why, region: null };
  }
  const cause = causeOf(name, status, message);
  const serverSide = status >= 500 && status !== 501;
  // An error with a success status means that the body was truncated.
  const doubt = retryable.has(status) || serverSide || status < 300 || name === 'RequestTimeout';
  const why = status === 0 ? message : `${name} (${status})${message === name ? '' : `: ${message}`}`;
  const kind = doubt && cause === 'other' ? 'doubt' : 'refused';
  return { kind, cause, status, name, why: why.slice(0, 300), region };
}

function causeOf(name: string, status: number, message: string): S3Failure['cause'] {
  if (status === 507 || fullNames.test(name)) return 'full';
  // It comes with status 403, although no permission is missing.
  if (name === 'InvalidObjectState') return 'cold';
  const isOtherRegion = name === 'AuthorizationHeaderMalformed' && /region/i.test(message);
  if (status === 301 || status === 307 || regionNames.test(name) || isOtherRegion) return 'region';
  if (name === 'RequestTimeTooSkewed') return 'clock';
  if (credentialNames.test(name)) return 'credentials';
  return status === 403 ? 'permission' : 'other';
}
