/** Reads a stopped replica's whole durable log, committed or not, and can make it a single-member log. */
import { ObError } from '../base/errors.ts';
import type { LogPosition, LogReader, ProposalEra } from '../base/log-access.ts';
import type { Lsn, NodeId } from '../base/scalars.ts';
import { isProblem } from '../codec/clog.ts';
import { asSoleMember, whyNotWhole } from '../palf/sole-survivor.ts';
import { BlockReader } from './block-reader.ts';
import type { BlockStoreOptions } from './block-store.ts';
import { MetaFile } from './meta-file.ts';
import { type RecoveryOptions, recoverLog } from './recovery.ts';

export interface StoppedLog extends Pick<LogReader, 'read'> {
  readonly beginLsn: Lsn;
  readonly end: LogPosition;
  readonly history: readonly ProposalEra[];
  makeSoleMember(self: NodeId): Promise<void>;
}

/** Recovers the files as a start does, and keeps none open. Throws OBS_REPLICA_NOT_WHOLE, OBS_LOG_*. */
export async function openStoppedLog(
  options: BlockStoreOptions & Required<Pick<RecoveryOptions, 'durableEnds'>>,
): Promise<StoppedLog> {
  const { disk, directory, stream } = options;
  const found = await new MetaFile(disk, directory).read();
  if (found.kind !== 'found')
    throw new ObError('OBS_REPLICA_NOT_WHOLE', { directory, why: `its meta file is ${found.kind}` });
  const { self, config, base, checkpointLsn, history } = found.image;
  const initial = { ...config, position: base, checkpointLsn, history };
  const recovered = await recoverLog({ ...options, self, initial, fetch: null });
  const { meta, metaFile, store, end, damage } = recovered;
  await store.close();
  const why = damage?.what ?? whyNotWhole(meta, end.lsn);
  if (why !== null) throw new ObError('OBS_REPLICA_NOT_WHOLE', { directory, why });
  const reader = new BlockReader(store);
  return {
    beginLsn: recovered.begin,
    end,
    history: recovered.history,
    async read(from, bytesMax) {
      const chunk = await reader.read(from, bytesMax, end.lsn);
      if (!isProblem(chunk)) return chunk;
      throw new ObError('OBS_LOG_CORRUPT', { stream, lsn: chunk.lsn, what: chunk.what });
    },
    makeSoleMember: node => metaFile.write(asSoleMember(meta, node)),
  };
}
