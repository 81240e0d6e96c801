/** The archive that the demo's sites share: a directory, or an S3 bucket that the demo creates. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { usageError } from '../exit-codes.ts';

export type ArchiveKind = 'file' | 's3';

/** For S3, the endpoint and keys are AWS's standard variables, which the servers inherit. */
export function archiveLocation(kind: ArchiveKind, directory: string): string {
  if (kind === 'file') return `file://${join(directory, 'archive')}?create=true`;
  if (process.env['AWS_ACCESS_KEY_ID'] === undefined) {
    throw usageError(
      '--archive s3 requires AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, for stores other than AWS, AWS_ENDPOINT_URL_S3',
    );
  }
  return `s3://obstandby-demo-${randomUUID().slice(0, 8)}/demo?create=true`;
}
