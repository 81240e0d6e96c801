/**
 * Datetime literals. Drivers send '2024-01-31 10:00:00.000'. MySQL compares datetimes by value and stores them with the
 * column's precision. SQLite stores text, so a column may hold the same datetime without the fraction or without the time.
 */

const wholeSecond = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)\.0{1,6}$/;

/** All spellings of the datetime, in sort order; null unless the text is a datetime with an all-zero fraction. */
export function textsOfMoment(text: string): readonly string[] | null {
  const found = text.length < 21 ? null : wholeSecond.exec(text);
  if (found === null) return null;
  const [, date = '', time = ''] = found;
  const texts = new Set(time === '00:00:00' ? [date] : []);
  const second = `${date} ${time}`;
  for (const kept of [second, `${second}.000`, text, `${second}.000000`]) texts.add(kept);
  return [...texts].sort();
}

/** The text as a column of this type stores it. */
export function momentFor(declaredType: string, text: string): string {
  if (/^date$/i.test(declaredType)) return text.slice(0, 10);
  return /^(datetime|timestamp)(\(0\))?$/i.test(declaredType) ? text.slice(0, 19) : text;
}
