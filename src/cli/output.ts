/**
 * Command output. Results go to standard output and everything else to standard error, so that `--json`
 * output can be piped. Live progress is drawn only on a terminal. Control characters and line breaks are
 * escaped here, because names and messages may come from a tenant.
 */
import type { StepReport } from '../api/tenant-types.ts';
import { isObError, ObError } from '../base/errors.ts';
import { type NamesOf, withSiteNames } from '../client/site-names.ts';
import { clearLiveLine, printAboveLiveLine, showLiveLine } from './live-line.ts';
import { type Lines, linesText, printable, printableLines } from './text/printable.ts';

export interface Output {
  readonly json: boolean;
  /** Long lists of tenants may be shortened. */
  readonly isBrief: boolean;
  /** `rows` are the results of queries. They come before the text, and a pipe gets them unchanged. */
  result(value: unknown, text: Lines, rows?: string): void;
  readonly progress: (report: StepReport) => void;
  readonly note: (text: Lines) => void;
  error(error: unknown): void;
  /** From now on, text output shows these sites by name instead of id; JSON keeps the ids. */
  nameSites(names: NamesOf): void;
}

export function createOutput(json: boolean, isBrief = false): Output {
  let names: NamesOf = { siteNames: {} };
  const named = (text: string): string => withSiteNames(names, text);
  return {
    json,
    isBrief: isBrief && process.stdout.isTTY === true,
    result(value, text, rows = '') {
      clearLiveLine();
      if (json) return printJson(value);
      const data = process.stdout.isTTY ? printableLines(rows) : rows;
      console.log([data, printableLines(named(linesText(text)))].filter(part => part !== '').join('\n\n'));
    },
    progress(report) {
      if (json) return;
      const line = named(progressLine(report));
      // A terminal shows what runs now on one line, which the end of the step replaces.
      if (report.state !== 'done' && report.state !== 'failed') return showLiveLine(report.step, line);
      clearLiveLine();
      console.error(printable(line));
    },
    note: text => {
      if (!json) printNote(text);
    },
    error(error) {
      clearLiveLine();
      if (json) {
        // JSON output always carries a catalogued error.
        const known = isObError(error) ? error : new ObError('OBS_BUG', { what: String(error) }, error);
        printJson({ ok: false, error: known.toJSON() });
      } else if (isObError(error)) {
        // A message may quote a tenant's text, whose lines must not pass for the advice.
        const message = error.message.replaceAll('\n', '\n  | ');
        console.error(printableLines(named(`${error.code}: ${message}\n  → ${printable(error.hint)}`)));
      } else {
        console.error(
          printableLines(error instanceof Error ? (error.stack ?? error.message) : String(error)),
        );
      }
    },
    nameSites(known) {
      names = known;
    },
  };
}

/** Goes to standard error, also with `--json`. */
export const printNote = (text: Lines): void => printAboveLiveLine(linesText(text));

const printJson = (value: unknown): void => console.log(printable(JSON.stringify(value ?? null, bigintText)));

const marks = { planned: '·', running: '…', done: '✓', failed: '✗' } as const;

const progressLine = (report: StepReport): string => {
  const time = report.ms >= 1 && report.state !== 'running' ? ` (${Math.round(report.ms)} ms)` : '';
  const site = report.site === '' ? '' : `${report.site}: `;
  return `  ${marks[report.state]} ${site}${stepText(report)}${time}`;
};

/** `S3 drain writes and seal the log — detail`. */
export const stepText = ({ step, title, detail }: Pick<StepReport, 'step' | 'title' | 'detail'>): string =>
  `${step}${title === undefined ? '' : ` ${title}`}${detail === '' ? '' : ` — ${detail}`}`;

const bigintText = (_key: string, value: unknown): unknown =>
  typeof value === 'bigint' ? value.toString() : value;

type Rows = readonly (readonly string[])[];

/** The cells are escaped first, so that the columns line up. */
export const table = (header: readonly string[], rows: Rows): string[] =>
  tableLines(
    header,
    rows.map(row => row.map(printable)),
  );

export const verbatimTable = (header: readonly string[], rows: Rows): string =>
  tableLines(header, rows).join('\n');

function tableLines(header: readonly string[], rows: Rows): string[] {
  const widths = header.map((title, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), title.length),
  );
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd();
  return [line(header), line(widths.map(width => '─'.repeat(width))), ...rows.map(line)];
}
