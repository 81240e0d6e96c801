/**
 * Command output. Results go to standard output and everything else to standard error, so that `--json`
 * output can be piped. Live progress is drawn only on a terminal.
 */
import type { StepReport } from '../api/tenant-types.ts';
import { isObError, ObError } from '../base/errors.ts';
import { type NamesOf, withSiteNames } from '../client/site-names.ts';

export interface Output {
  readonly json: boolean;
  /** Long lists of tenants may be shortened. */
  readonly isBrief: boolean;
  result(value: unknown, text: string): void;
  readonly progress: (report: StepReport) => void;
  readonly note: (text: string) => void;
  error(error: unknown): void;
  /** From now on, text output shows these sites by name instead of id; JSON keeps the ids. */
  nameSites(names: NamesOf): void;
}

export function createOutput(json: boolean, isBrief = false): Output {
  const isTerminal = process.stderr.isTTY === true;
  let names: NamesOf = { siteNames: {} };
  const named = (text: string): string => withSiteNames(names, text);
  return {
    json,
    isBrief: isBrief && process.stdout.isTTY === true,
    result: (value, text) => console.log(json ? JSON.stringify(value, bigintText) : named(text)),
    progress(report) {
      if (json) return;
      const isEnd = report.state === 'done' || report.state === 'failed';
      // A terminal shows what runs now on one line, which the end of the step replaces.
      if (isTerminal) process.stderr.write(`\r\u001b[K${named(progressLine(report))}${isEnd ? '\n' : ''}`);
      else if (isEnd) console.error(named(progressLine(report)));
    },
    note: text => {
      if (!json) console.error(text);
    },
    error(error) {
      if (json) {
        // JSON output always carries a catalogued error.
        const known = isObError(error) ? error : new ObError('OBS_BUG', { what: String(error) }, error);
        console.log(JSON.stringify({ ok: false, error: known.toJSON() }));
      } else if (isObError(error)) {
        if (isTerminal) process.stderr.write('\r\u001b[K');
        console.error(named(`${error.code}: ${error.message}\n  → ${error.hint}`));
      } else {
        console.error(error instanceof Error ? (error.stack ?? error.message) : String(error));
      }
    },
    nameSites(known) {
      names = known;
    },
  };
}

const marks = { planned: '·', running: '…', done: '✓', failed: '✗' } as const;

const progressLine = (report: StepReport): string => {
  const time = report.ms >= 1 ? ` (${Math.round(report.ms)} ms)` : '';
  const site = report.site === '' ? '' : `${report.site}: `;
  return `  ${marks[report.state]} ${site}${stepText(report)}${time}`;
};

/** `S3 drain writes and seal the log — detail`. */
export const stepText = ({ step, title, detail }: Pick<StepReport, 'step' | 'title' | 'detail'>): string =>
  `${step}${title === undefined ? '' : ` ${title}`}${detail === '' ? '' : ` — ${detail}`}`;

const bigintText = (_key: string, value: unknown): unknown =>
  typeof value === 'bigint' ? value.toString() : value;

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = header.map((title, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), title.length),
  );
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd();
  return [line(header), line(widths.map(width => '─'.repeat(width))), ...rows.map(line)].join('\n');
}
