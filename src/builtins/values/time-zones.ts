/** Converts canonical datetimes between a session's time zone and UTC, which TIMESTAMP stores. Pure. */
import { convertZone } from '../functions/moment-conversions.ts';

const utc = '+00:00';

/** The fraction is kept as it is, and so is text that is no valid datetime. */
function shifted(text: string, from: string, to: string): string {
  const seconds = convertZone(text.slice(0, 19), from, to);
  return seconds === null ? text : seconds + text.slice(19);
}

export const toLocal = (text: string, zone: string): string => shifted(text, utc, zone);
export const toUtc = (text: string, zone: string): string => shifted(text, zone, utc);

/** An offset such as `+02:00`, or a name of the IANA database. */
export const isTimeZone = (zone: string): boolean => convertZone('2000-01-01 00:00:00', utc, zone) !== null;
