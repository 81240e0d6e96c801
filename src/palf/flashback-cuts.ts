/**
 * The flashback truncation points in a config record, and where to truncate the log of a replica that missed
 * some of them.
 *
 * A replica may be away while the log is truncated, extended and truncated again. The prefix it shares with
 * the others ends at the lowest point it missed, which is a group boundary of its own log; the points in
 * between lie in log that it never had. The list is therefore ascending: a new point supersedes all higher
 * ones.
 *
 * The list is bounded. A replica that missed a point that is no longer listed must be rebuilt; its log is
 * never truncated at a guess.
 */
import { configCutsMax } from '../base/limits.ts';
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { type ConfigRecord, compareVersions, noVersion } from '../codec/config-record.ts';

export type Cuts = Pick<ConfigRecord, 'cuts' | 'cutsForgotten'>;

/** The record that decided the last flashback. */
export const lastCutVersion = ({ cuts }: Cuts): ConfigVersion => cuts.at(-1)?.version ?? noVersion;

/** Returns the truncation points with a new one, which the record of `version` decides. */
export function withCut({ cuts, cutsForgotten }: Cuts, at: LogPosition, version: ConfigVersion): Cuts {
  const all = [...cuts.filter(cut => cut.at.lsn < at.lsn), { at, version }];
  const forgotten = all.splice(0, all.length - configCutsMax).at(-1);
  return { cuts: all, cutsForgotten: forgotten?.version ?? cutsForgotten };
}

/**
 * Returns the end of the prefix that a log with all truncations up to `applied` shares with the record:
 * `null` for the whole log, and `unknown` if the record no longer lists the point.
 */
export function missedCut(
  { cuts, cutsForgotten }: Cuts,
  applied: ConfigVersion,
): LogPosition | 'unknown' | null {
  if (compareVersions(cutsForgotten, applied) > 0) return 'unknown';
  return cuts.find(({ version }) => compareVersions(version, applied) > 0)?.at ?? null;
}

/**
 * Returns the last truncation point, if the mode has not changed since and a log that ends at `end` extends
 * past it. Nothing was ordered since, so that suffix does not belong to this record. It arises when a
 * minority truncated, and then got the suffix back from a leader that never saw the flashback, without
 * accepting that leader's record.
 */
export function overrunCut(
  { cuts, cutModeVersion, modeVersion }: ConfigRecord,
  end: LogPosition,
): LogPosition | null {
  const at = cuts.at(-1)?.at;
  return at !== undefined && cutModeVersion === modeVersion && end.lsn > at.lsn ? at : null;
}
