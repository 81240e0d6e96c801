/**
 * Refuses the text of a migration that would undo itself, with a down section or with ROLLBACK. It would be
 * recorded as applied all the same.
 *
 * The files of many tools have the statements that undo them after a comment. Missing such a marker loses
 * data, and a false alarm costs the edit of a comment, so any spelling in any kind of comment counts.
 */
import { ObError } from '../../base/errors.ts';
import { type ScriptMode, type TextCheck, tokensOf } from './script-reader.ts';

/** goose, dbmate, sql-migrate and their like; MyBatis and dbdeploy; Play; tern. More words may follow. */
const toolMarker =
  /^\W*?(\+\s*\w*\W*down\b|(goose|dbmate)\W+down\b|migrate\s*:\s*down\b|[@!]\s*(undo|downs?)\b|create above \/ drop below)/i;
/** The whole line, as the npm packages `sqlite` and `node-pg-migrate` have it. */
const downHeading = /^\W*((migrate|migration)[\W_]+)?down([\W_]+(migration|section|script))?[^\w:]*$/i;
/** At the top of a file, these introduce a note on how to undo it. */
const laterHeading = /^\W*(down|undo|revert|roll\s?back)([\W_]+(migration|section|script))?\W*$/i;
/** A longer line is prose, and would make the patterns slow. */
const markerLengthMax = 256;
/** `ROLLBACK TRANSACTION name TO` is the longest start of a statement that matters here. */
const headTokensMax = 4;

export class MigrationText implements TextCheck {
  #hasStatements = false;
  #marker: string | undefined;

  /** Throws OBS_MIGRATION_DOWN_SECTION and OBS_MIGRATION_ROLLBACK. */
  check(text: string, mode: ScriptMode): void {
    const head: string[] = [];
    let from = 0;
    for (const { start, end } of tokensOf(text, mode)) {
      this.#readComments(text.slice(from, start));
      // MySQL wants a space after the dashes of a comment, but the tools that write markers do not.
      if (text.startsWith('--', start))
        this.#readComments(
          text
            .slice(start, start + markerLengthMax)
            .split('\n', 1)
            .join(''),
        );
      // dbmate leaves an empty down section in every new file, which does no harm.
      if (this.#marker !== undefined)
        throw new ObError('OBS_MIGRATION_DOWN_SECTION', { marker: this.#marker });
      if (head.length < headTokensMax) head.push(text.slice(start, end).toLowerCase());
      this.#hasStatements = true;
      from = end;
    }
    this.#readComments(text.slice(from));
    if (head[0] === 'rollback' && !head.includes('to')) throw new ObError('OBS_MIGRATION_ROLLBACK');
  }

  #readComments(comments: string): void {
    if (comments.trim() === '') return;
    this.#marker ??= comments
      .split(/\n|(?<=\*\/)/)
      .map(line => line.replaceAll(/\s+/g, ' ').trim().slice(0, markerLengthMax))
      .find(
        line =>
          toolMarker.test(line) || downHeading.test(line) || (this.#hasStatements && laterHeading.test(line)),
      );
  }
}
