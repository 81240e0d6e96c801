/** Reads the options of a table or a database. One that has an effect in MySQL is kept or refused. */
import type { Declaration } from '../../../base/stored-schema.ts';
import { notSupported } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { wordSet } from '../parse/parser.ts';
import { collationOfCharacterSet } from './collation-warnings.ts';
import { collationName } from './column-definition.ts';

const keptOptions = wordSet('auto_increment charset collate comment encryption engine');
/** These only tune MySQL's storage, or its way of altering a table. */
const tuningOptions = wordSet(`
  algorithm autoextend_size avg_row_length checksum compression delay_key_write key_block_size lock max_rows min_rows
  pack_keys row_format stats_auto_recalc stats_persistent stats_sample_pages tablespace`);
/** These have no value. */
const optionWords = wordSet('character default disable enable force keys no_collation rowid strict without');

export const isTableOption = (word: string): boolean =>
  keptOptions.has(word) || tuningOptions.has(word) || optionWords.has(word);

function readOptions(cursor: TokenCursor): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  while (!cursor.done) {
    if (cursor.takeSymbol(',')) continue;
    const name = cursor.take('character', 'set') ? 'charset' : cursor.name().toLowerCase();
    if (!isTableOption(name))
      cursor.statement.declaresDifference(`${name.slice(0, 64).toUpperCase()} has no effect`, 'leave it out');
    if (name === 'partition') break;
    const hasValue = cursor.takeSymbol('=') || keptOptions.has(name) || tuningOptions.has(name);
    if (hasValue && cursor.peek()?.kind === 'number') cursor.at++;
    else if (hasValue) values.set(name, cursor.nameOrString());
  }
  return values;
}

/** The options from the cursor on, which stays where it is. */
export function tableOptions(cursor: TokenCursor): Declaration {
  const { statement, at, end } = cursor;
  if (cursor.has('select', 'as')) throw notSupported('CREATE TABLE with columns and a query');
  const values = readOptions(new TokenCursor(statement, at, end));
  if (values.get('encryption')?.toLowerCase() === 'y')
    throw notSupported("ENCRYPTION = 'Y'; put the data directory on an encrypted disk");
  const engine = values.get('engine') ?? 'innodb';
  if (/^(aria|memory|heap|csv|archive)$/i.test(engine))
    statement.declaresDifference(`the engine ${engine} keeps rows as InnoDB does`, 'use InnoDB');
  else if (!/^(innodb|myisam)$/i.test(engine))
    throw notSupported(`the engine ${engine.slice(0, 64)}; use InnoDB`);
  // MediaWiki cannot be installed without this table, which it derives from its pages.
  if (/^myisam$/i.test(engine) && !statement.tokens.some(({ text }) => text.endsWith('searchindex')))
    statement.differs('ROLLBACK undoes the changes of a MyISAM table', 'use InnoDB');
  const collation = values.get('collate') ?? collationOfCharacterSet(statement, values.get('charset'));
  const comment = values.get('comment');
  return {
    ...(collation === undefined ? {} : { collation: collationName(collation) }),
    ...(comment === undefined ? {} : { comment }),
  };
}
