/** A columnstore's state in a few words, for the commands and the dashboard. */
import type { ColumnstoreInfo } from '../api/columnstore-types.ts';
import { countText, secondsText } from '../base/quantities.ts';

export function columnstoreText({ state, lagMs, unavailable: { length } }: ColumnstoreInfo): string {
  if (lagMs === null) return `columnstore ${state}`;
  const missing = length === 0 ? '' : ` (${countText(length, 'table')} unavailable)`;
  return `columnstore lag ${secondsText(lagMs / 1_000)}${missing}`;
}
