/** A statement as a session reads it that has changed no mode. */
import { StatementText } from '../../src/sql/dialect/lex/statement-text.ts';

export const statementText = (text: string): StatementText =>
  new StatementText(text, {
    noBackslashEscapes: false,
    ansiQuotes: false,
    pipesAsConcat: false,
    noAutoValueOnZero: false,
    textIsBytes: false,
  });
