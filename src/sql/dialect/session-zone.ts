/**
 * What a session's time zone changes in a data statement: the clock functions, and TIMESTAMP columns, which are stored in
 * UTC. A TIMESTAMP that is only selected is converted as the result is encoded. A session in UTC needs none of this.
 */
import { localFunction, utcFunction } from '../../builtins/values/value-functions.ts';
import { type Fragment, quoteText, sql } from './print/fragment.ts';
import { functionRewrites } from './functions.ts';

export const localTime = (utc: Fragment, zone: string): Fragment =>
  sql`${localFunction}(${utc}, ${quoteText(zone)})`;

type ZonedCall = (args: readonly Fragment[], zone: string) => Fragment | null;

const inUtc = (name: string, args: readonly Fragment[]): Fragment => functionRewrites.get(name)?.(args) ?? [];
const now = (args: readonly Fragment[], zone: string): Fragment => localTime(inUtc('now', args), zone);
const today: ZonedCall = (_, zone) => sql`date(${now([], zone)})`;
const clock: ZonedCall = (_, zone) => sql`time(${now([], zone)})`;

/** Those that are also written without brackets. */
export const zonedWords: ReadonlyMap<string, ZonedCall> = new Map([
  ['current_timestamp', now],
  ['localtime', now],
  ['localtimestamp', now],
  ['current_date', today],
  ['current_time', clock],
]);

export const zonedCalls: ReadonlyMap<string, ZonedCall> = new Map<string, ZonedCall>([
  ...zonedWords,
  ['now', now],
  ['sysdate', now],
  ['curdate', today],
  ['curtime', clock],
  [
    'unix_timestamp',
    ([time], zone) =>
      time === undefined ? null : inUtc('unix_timestamp', [sql`${utcFunction}(${time}, ${quoteText(zone)})`]),
  ],
  [
    'from_unixtime',
    ([seconds, format], zone) => {
      if (seconds === undefined) return null;
      const time = localTime(inUtc('from_unixtime', [seconds]), zone);
      return format === undefined ? time : inUtc('date_format', [time, format]);
    },
  ],
]);
