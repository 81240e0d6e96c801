/**
 * Parses LOG_ARCHIVE_DEST:
 * `LOCATION=uri [BINDING=Optional|Mandatory] [PIECE_SWITCH_INTERVAL=1d] [LAG_TARGET=1s] [ENCRYPTION=None]`.
 * As in OceanBase, the text replaces the whole setting: omitted options revert to their defaults. '' means no
 * destination.
 */
import { parseDuration } from '../base/duration.ts';
import { ObError } from '../base/errors.ts';
import { readKeyValues } from '../base/key-values.ts';
import { locationForms, locationUri } from '../base/location.ts';
import { archiveDestLengthMax, archiveLagTargetMsMax } from '../base/limits.ts';

export interface ArchiveDest {
  readonly location: string;
  readonly binding: 'Optional' | 'Mandatory';
  readonly pieceSwitchIntervalMs: number;
  /** Null selects the server's configured default. */
  readonly lagTargetMs: number | null;
  /** ENCRYPTION=None: the location may lack a key although the tenant has been encrypted. */
  readonly endsEncryption?: true;
}

const secondMs = 1000;
const dayMs = 86_400 * secondMs;

/** Null for a blank text. Throws OBS_ARCHIVE_DEST_INVALID, which lists everything that is wrong. */
export function parseArchiveDest(text: string): ArchiveDest | null {
  if (text.trim() === '') return null;
  const problems: string[] = [];
  if (text.length > archiveDestLengthMax)
    problems.push(`it is longer than ${archiveDestLengthMax} characters`);
  const items = readKeyValues(
    text,
    ['LOCATION', 'BINDING', 'PIECE_SWITCH_INTERVAL', 'LAG_TARGET', 'ENCRYPTION'],
    problems,
  );
  const location = locationUri(items.get('LOCATION') ?? '') ?? '';
  if (location === '') problems.push(`LOCATION must be ${locationForms}`);
  const bindingText = (items.get('BINDING') ?? 'Optional').toLowerCase();
  if (bindingText !== 'optional' && bindingText !== 'mandatory')
    problems.push('BINDING must be Optional or Mandatory');
  const pieceSwitchIntervalMs = duration(items, 'PIECE_SWITCH_INTERVAL', dayMs, 7 * dayMs, problems) ?? dayMs;
  const lagTargetMs = duration(items, 'LAG_TARGET', 10, archiveLagTargetMsMax, problems);
  const encryption = items.get('ENCRYPTION')?.toLowerCase();
  if (encryption !== undefined && (encryption !== 'none' || /[?&]key_file=/.test(location)))
    problems.push('ENCRYPTION must be None, and goes only with a LOCATION that has no key_file');
  if (problems.length > 0) throw new ObError('OBS_ARCHIVE_DEST_INVALID', { problems: problems.join('; ') });
  return {
    location,
    binding: bindingText === 'mandatory' ? 'Mandatory' : 'Optional',
    pieceSwitchIntervalMs,
    lagTargetMs,
    ...(encryption !== undefined && { endsEncryption: true }),
  };
}

/** The options that differ from their defaults, in the form that `parseArchiveDest` reads. */
export const archiveOptionsText = ({ binding, pieceSwitchIntervalMs, lagTargetMs }: ArchiveDest): string =>
  [
    binding === 'Optional' ? [] : `BINDING=${binding}`,
    pieceSwitchIntervalMs === dayMs ? [] : `PIECE_SWITCH_INTERVAL=${pieceSwitchIntervalMs}ms`,
    lagTargetMs === null ? [] : `LAG_TARGET=${lagTargetMs}ms`,
  ]
    .flat()
    .join(' ');

function duration(
  items: ReadonlyMap<string, string>,
  key: string,
  min: number,
  max: number,
  problems: string[],
): number | null {
  const text = items.get(key);
  if (text === undefined) return null;
  const value = parseDuration(text);
  if (value !== null && value >= min && value <= max) return value;
  problems.push(`${key} must be a duration such as 500ms, 1s or 1d, from ${min} ms to ${max} ms`);
  return null;
}
