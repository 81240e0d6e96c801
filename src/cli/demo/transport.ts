/**
 * Connects the demo's two sites, over TCP or through an archive only (a directory, or an S3 bucket that the
 * demo creates). Over TCP the sites are paired, and one switchover command drives both; through an archive
 * each site runs its own half.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { Progress } from '../../api/tenant-types.ts';
import type { LocalCluster } from '../../lab/local-cluster.ts';
import { untilFollowing } from '../../lab/paired-sites.ts';
import { usageError } from '../exit-codes.ts';

export type TransportKind = 'tcp' | 'file' | 's3';

export interface DemoTransport {
  /** Prepares the primary before the standby is created. */
  preparePrimary(primary: LocalCluster): Promise<void>;
  createStandby(standby: LocalCluster, primary: LocalCluster): Promise<void>;
  switchover(from: LocalCluster, to: LocalCluster): Promise<void>;
}

export interface TransportOptions {
  readonly kind: TransportKind;
  readonly tenant: string;
  readonly directory: string;
  readonly progress: Progress;
}

export function createTransport(options: TransportOptions): DemoTransport {
  return options.kind === 'tcp' ? tcpTransport(options) : archiveTransport(options);
}

function tcpTransport({ tenant, progress }: TransportOptions): DemoTransport {
  return {
    async preparePrimary() {},
    async createStandby(standby, primary) {
      const credential = await primary.call('standby-credential', { site: standby.name });
      await standby.call('standby-follow', credential);
      await untilFollowing({ api: standby }, 1);
    },
    async switchover(_from, to) {
      await to.call('switchover', { name: tenant }, progress);
    },
  };
}

function archiveTransport({ kind, tenant, directory, progress }: TransportOptions): DemoTransport {
  const uri = kind === 'file' ? `file://${join(directory, 'archive')}?create=true` : s3Uri();
  const dest = `LOCATION=${uri}`;
  return {
    async preparePrimary(primary) {
      await primary.call('archive-dest', { name: tenant, dest });
      await primary.call('archive-start', { name: tenant });
      await primary.call('backup', { name: tenant }, progress);
    },
    async createStandby(standby) {
      await standby.call('standby-create', { name: tenant, source: `LOCATION=${uri}` }, progress);
      // Takes effect when this site is primary: it goes on in the same chain.
      await standby.call('archive-dest', { name: tenant, dest });
      await standby.call('archive-start', { name: tenant });
    },
    async switchover(from, to) {
      await from.call('switchover-to-standby', { name: tenant }, progress);
      await to.call('switchover-to-primary', { name: tenant }, progress);
      await from.call('standby-source', { name: tenant, source: `LOCATION=${uri}` });
    },
  };
}

/** The endpoint and keys are AWS's standard variables, which the servers inherit. */
function s3Uri(): string {
  if (process.env['AWS_ACCESS_KEY_ID'] === undefined) {
    throw usageError(
      '--archive s3 requires AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, for stores other than AWS, AWS_ENDPOINT_URL_S3',
    );
  }
  return `s3://obstandby-demo-${randomUUID().slice(0, 8)}/demo?create=true`;
}
