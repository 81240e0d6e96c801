/** Compares archiving an incompressible backlog with `cp` and `sync`, and on MinIO with parallel SDK PUTs. */
import { randomBytes } from 'node:crypto';
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { segmentsInFlightMax, segmentTargetBytes } from '../../archive/limits.ts';
import { type Minio, startMinio } from '../minio.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  keepOnlyLogs,
  measureRounds,
  secondsOf,
} from './bench.ts';
import {
  archiveLog,
  fillTenant,
  measure,
  mebibyte,
  runProgram,
  sizesMiB,
  startLargeSite,
  writeRandomFile,
} from './random-tenant.ts';
import { isOnPath } from './tools.ts';

async function run(context: BenchContext): Promise<Figures> {
  const { full, base } = sizesMiB(context);
  const hasMinio = isOnPath('minio');
  if (!hasMinio) context.note('minio is not installed: the S3 figures are left out');
  const round = async (sizeMiB: number, withMinio: boolean): Promise<Figures> => {
    const directory = await mkdtemp(join(context.directory, 'round-'));
    return runRound(directory, sizeMiB, withMinio).finally(() => keepOnlyLogs(directory));
  };
  const figures = await measureRounds(context, `${full} MiB`, () => round(full, hasMinio));
  const { peakMiB: basePeakMiB = 0 } = await round(base, false);
  return { sizeMiB: full, ...figures, basePeakMiB, memoryRatio: (figures['peakMiB'] ?? 0) / basePeakMiB };
}

async function runRound(directory: string, sizeMiB: number, hasMinio: boolean): Promise<Figures> {
  const archiveTo = async (name: string, location: string): ReturnType<typeof measure> => {
    await using site = await startLargeSite(name, directory);
    await fillTenant(site, sizeMiB, location);
    return await measure(site, () => archiveLog(site));
  };
  const { seconds, peakMiB } = await archiveTo('to-directory', `file://${directory}/objects?create=true`);
  const cpSeconds = await copySeconds(directory, sizeMiB);
  const figures = {
    directoryMiBPerSecond: sizeMiB / seconds,
    cpMiBPerSecond: sizeMiB / cpSeconds,
    directoryToCp: cpSeconds / seconds,
    peakMiB,
  };
  if (!hasMinio) return figures;
  await using minio = await startMinio(directory);
  const s3 = await archiveTo('to-s3', minio.location('bench/archive'));
  const sdkSeconds = await putSeconds(minio, sizeMiB);
  return {
    ...figures,
    s3MiBPerSecond: sizeMiB / s3.seconds,
    sdkMiBPerSecond: sizeMiB / sdkSeconds,
    s3ToSdk: sdkSeconds / s3.seconds,
  };
}

/** The copy is flushed, as the archive is. */
async function copySeconds(directory: string, sizeMiB: number): Promise<number> {
  const [source, copy] = [join(directory, 'source'), join(directory, 'copy')];
  await writeRandomFile(source, sizeMiB);
  return secondsOf(async () => {
    await runProgram('cp', ['--reflink=never', source, copy]);
    await runProgram('sync', [copy]);
  });
}

/** With the archiver's object size and concurrency. */
async function putSeconds({ endpoint, credentials }: Minio, sizeMiB: number): Promise<number> {
  const { PutObjectCommand, S3Client } = await import('@aws-sdk/client-s3');
  const client = new S3Client({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true });
  const Body = randomBytes(segmentTargetBytes);
  let left = (sizeMiB * mebibyte) / segmentTargetBytes;
  const upload = async (): Promise<void> => {
    while (left > 0) await client.send(new PutObjectCommand({ Bucket: 'bench', Key: `sdk/${left--}`, Body }));
  };
  try {
    return await secondsOf(() => Promise.all(Array.from({ length: segmentsInFlightMax }, upload)));
  } finally {
    client.destroy();
  }
}

export const archiveBench: Bench = {
  name: 'archive',
  description:
    "archiving incompressible log to a directory against cp, and to MinIO against the SDK's parallel PUTs",
  goals: {
    directoryToCp: { atLeast: 0.6 },
    s3ToSdk: { atLeast: 0.8, optional: true },
    memoryRatio: { atMost: 1.5 },
  },
  smallGoals: {},
  shortRounds: 3,
  run,
};
