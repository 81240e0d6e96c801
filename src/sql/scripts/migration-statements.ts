/** Runs the statements of a migration, with the allowances that SQLite's migration tools need. */
import { isObError, ObError } from '../../base/errors.ts';
import { sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import type { Session, StatementAnswer } from '../session.ts';
import { droppedTable } from './cascading-drop.ts';
import type { EnclosingTransaction } from './enclosing-transaction.ts';

/** No more of a statement's start matters here. */
const headTokensMax = 7;

export class MigrationStatements {
  readonly #transaction: EnclosingTransaction;
  readonly #temporaryTables = new Set<string>();

  constructor(transaction: EnclosingTransaction) {
    this.#transaction = transaction;
  }

  async run(session: Session, text: string): Promise<StatementAnswer> {
    const run = (sql: string): Promise<StatementAnswer> => session.run({ text: sql, textIsBytes: false }, []);
    if (session.settings.dialect !== 'sqlite') return run(text);
    const tokens = [...sqliteTokens(text)].slice(0, headTokensMax);
    const names = tokens.map(token => tokenName(text, token));
    const head = tokens.map(token => token.text).join(' ');
    // Rails rebuilds through a temporary table. Nobody else sees an ordinary one inside this transaction.
    if (/^create temp(orary)? table \S+ (\(|as) /.test(head)) {
      this.#temporaryTables.add(names[3] ?? '');
      return run(`CREATE ${text.slice(tokens[2]?.start)}`);
    }
    const table = droppedTable(text);
    if (table !== undefined) {
      this.#temporaryTables.delete(table);
      await this.#transaction.beforeDrop(table);
    }
    const answer = await run(text).catch((error: unknown) => {
      // The whole migration is one transaction, so its own BEGIN does not make the PRAGMA late.
      if (!isObError(error, 'OBS_SQL_LATE_PRAGMA')) throw error;
      return run('SET foreign_key_checks = 0');
    });
    // The warning says that keys stay on after a write. The script's author expects no cascades, though.
    if (names[0] === 'pragma' && names.includes('foreign_keys') && session.warningCount > 0)
      this.#transaction.turnKeysOff();
    return answer;
  }

  /** Call after the last statement. */
  finish(): void {
    const [table] = this.#temporaryTables;
    if (table === undefined) return;
    throw new ObError('OBS_SQL_FORBIDDEN', {
      what: `keeping the temporary table '${table}'`,
      instead: 'Drop it before the end of the migration.',
    });
  }
}
