/**
 * Reads the end of a chain whose last full state is in cold storage. The newer manifests still show who owns
 * the archive and the log that they added, which is enough for a restart check and for a restore from a newer
 * backup.
 *
 * Must never be appended to: its state lacks all older log, rounds and epochs.
 */
import { isObError, type ObError } from '../../base/errors.ts';
import type { ArchiveState, Manifest, ManifestRecord } from '../../codec/manifest.ts';
import { orCold } from '../store/cold-storage.ts';
import { type ChainHead, emptyArchive } from './chain-core.ts';
import type { ManifestChain, ManifestLink } from './manifest-chain.ts';

/** Throws OBS_ARCHIVE_COLD_STORAGE if even the newest manifest is cold. The end is null if none has log. */
export async function readableEnd(chain: ManifestChain): Promise<ChainHead> {
  const last = await chain.required((await chain.span()).newest);
  const { number, wall, epoch, siteId, fullAt } = last.manifest;
  const manifests = [last.manifest];
  for (let first: Manifest = last.manifest; first.number > fullAt && first.records[0]?.kind !== 'claim';) {
    const link: ManifestLink | ObError = await orCold(chain.required(first.number - 1));
    if (isObError(link)) break;
    if (link.hash !== first.previousHash) throw chain.unlinked(first.number);
    first = link.manifest;
    manifests.unshift(first);
  }
  const records = manifests.flatMap(each => each.records);
  // A claim may have cut the log before it, so the walk above stops there.
  const { operationId = '', cut = null } = records.find(record => record.kind === 'claim') ?? {};
  const sealed = records.find(record => record.kind === 'sealed') ?? null;
  const owner = { epoch, siteId, operationId, cut, number, wall, sealed };
  const state = records.reduce(withLogOf, { ...emptyArchive, number, wall, epochs: [owner] });
  return { state, hash: last.hash, fullAt };
}

function withLogOf(state: ArchiveState, record: ManifestRecord): ArchiveState {
  const { segments } = state;
  if (record.kind === 'roundStarted') return { ...state, end: record.start };
  if (record.kind === 'segmentsAdded')
    return {
      ...state,
      segments: [...segments, ...record.segments],
      end: record.segments.at(-1)?.end ?? state.end,
    };
  if (record.kind === 'purged')
    return { ...state, segments: segments.filter(({ end }) => end.lsn > record.below) };
  if (record.kind !== 'segmentsMerged') return state;
  const { by } = record;
  const before = segments.filter(({ end }) => end.lsn <= by.start.lsn);
  return { ...state, segments: [...before, by, ...segments.filter(({ start }) => start.lsn >= by.end.lsn)] };
}
