/**
 * Refuses the text of a migration that would undo itself, with a down section or with ROLLBACK. It would be
 * recorded as applied all the same.
 *
 * The files of many tools have the statements that undo them after a comment. Missing such a marker loses
 * data, and a false alarm costs the edit of a comment, so any spelling in any kind of comment counts. A plain
 * heading counts only where it can divide an up section from a down section.
 */
import { ObError } from '../../base/errors.ts';
import { type ScriptMode, type TextCheck, tokensOf } from './script-reader.ts';

/** goose, dbmate, sql-migrate and their like; MyBatis and dbdeploy; Play; tern. More words may follow. */
const toolMarker =
  /^\W*?((\+(\w+\W+)?|(\+\s*migrate|goose|dbmate)\W*)down\b|migrate\s*:\s*down\b|[@!]\s*(undo|downs?)\b|create above \/ drop below)/i;
/** The whole line, as the npm packages `sqlite` and `node-pg-migrate` have it. A full stop ends prose. */
const headingOf = (words: string): RegExp =>
  new RegExp(
    `^[\\W_]*((migrate|migration)[\\W_]+)?(${words})([\\W_]+(migration|section|script))?[^a-z\\d.]*$`,
    'i',
  );
const [upHeading, downHeading] = [headingOf('up'), headingOf('down')];
const undoHeading = headingOf('undo|revert|roll ?back|downgrade|(begin|start) down|\\w+ ?: ?down');
/** A heading that goes on to describe its section, or the name of the file that the section came from. */
const titledHeading = /^\W*(down ?([:(]|[-–—] )|down (migration|section|script)\b|[\w/.-]*\bdown\.sql\W*$)/i;
/** A longer line is prose, and would make the patterns slow. */
const markerLengthMax = 256;
/** `ROLLBACK TRANSACTION name TO` is the longest start of a statement that matters here. */
const headTokensMax = 4;

export class MigrationText implements TextCheck {
  #hasStatements = false;
  #hasUpHeading = false;
  /** A file may have nothing but a down section, which the operator runs on purpose. */
  #downHeading: string | undefined;
  #marker: string | undefined;

  /** Throws OBS_MIGRATION_DOWN_SECTION and OBS_MIGRATION_ROLLBACK. */
  check(text: string, mode: ScriptMode): void {
    const head: string[] = [];
    let from = 0;
    for (const { start, end } of tokensOf(text, mode)) {
      // MySQL wants a space after the dashes of a comment, but the tools that write markers do not.
      const dashed = text.startsWith('--', start) ? text.slice(start, start + markerLengthMax) : '';
      this.#readComments(text.slice(from, start) + dashed.replace(/\n[^]*/, ''), head.length > 0);
      // dbmate leaves an empty down section in every new file, which does no harm.
      if (this.#marker !== undefined)
        throw new ObError('OBS_MIGRATION_DOWN_SECTION', { marker: this.#marker });
      if (head.length < headTokensMax) head.push(text.slice(start, end).toLowerCase());
      this.#hasStatements = true;
      from = end;
    }
    this.#readComments(text.slice(from), false);
    if (head[0] === 'rollback' && !head.includes('to')) throw new ObError('OBS_MIGRATION_ROLLBACK');
  }

  #readComments(comments: string, isInStatement: boolean): void {
    if (comments.trim() === '') return;
    for (const whole of comments.split(/\n|(?<=\*\/)/)) {
      // A ruler around a heading may have any length.
      const line = whole
        .replaceAll(/\s+/g, ' ')
        .replaceAll(/([-=#*~_])\1{8,}/g, '$1$1$1$1')
        .trim()
        .slice(0, markerLengthMax);
      if (toolMarker.test(line)) this.#marker ??= line;
      // There it describes a column or a branch. If a semicolon is missing instead, the statement fails.
      if (isInStatement) continue;
      this.#hasUpHeading ||= upHeading.test(line);
      if (this.#hasStatements && [downHeading, undoHeading, titledHeading].some(each => each.test(line)))
        this.#marker ??= line;
      // With a colon at the top of a file, it introduces a note on how to undo it.
      if (downHeading.test(line) && !line.endsWith(':')) this.#downHeading ??= line;
      if (this.#hasUpHeading) this.#marker ??= this.#downHeading;
    }
  }
}
