/** Errors of scripts, migrations and size limits. */
import type { CatalogueRow } from '../error-kind.ts';

export const dataErrors = {
  OBS_SCRIPT_UNFINISHED: {
    message: 'the script ends inside a transaction, which was rolled back',
    hint: 'End the script with COMMIT.',
  },
  OBS_SCRIPT_CASCADING_DROP: {
    message:
      "dropping table '{table}' would also delete or change the rows of table '{child}' that refer to it",
    hint: 'The table was not dropped. To replace it with a copy, use obstandby sql --migration NAME or migrate() of a libSQL client, which keep those rows, and create its triggers and indexes again there. To get rid of them, delete the rows of the table first.',
  },
  OBS_SCRIPT_TEXT: { message: 'line {line} of the script has {what}', hint: '{nextStep}' },
  OBS_SCRIPT_DIALECTS: {
    message:
      "the script has {what}, which tenant '{mysql}' would read as MySQL does and tenant '{sqlite}' as SQLite does",
    hint: 'Nothing was changed. Name the dialect of the script with --dialect sqlite or --dialect mysql.',
  },
  OBS_SCRIPT_NO_DIALECT: {
    message:
      "the SQL has {what}, which MySQL and SQLite read differently; tenant '{tenant}' has libSQL tokens, and nobody has chosen its dialect",
    hint: `It did not run. Add --dialect sqlite or --dialect mysql, or choose for good with obstandby sql TENANT -e "SET GLOBAL ob_sql_dialect = 'sqlite'". Do that for the template too.`,
  },
  OBS_SQL_LATE_PRAGMA: {
    message: 'PRAGMA foreign_keys = OFF after BEGIN would leave the keys on, as in SQLite',
    hint: 'Send it before BEGIN.',
    mysql: { number: 1568, sqlState: '25001' },
  },
  OBS_SQL_NO_LOCAL_ZONE: {
    message:
      "tenant '{tenant}' has no zone for the modifiers 'localtime' and 'utc' yet, and this server cannot give it one",
    hint: "At the primary, run SET GLOBAL ob_local_time_zone = 'Europe/Rome', with your application's zone.",
    mysql: { number: 1298, sqlState: 'HY000' },
  },
  OBS_SQL_COUNTER: {
    message: '{name}() is refused {where}',
    hint: '{nextStep}',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_MIGRATION_DOWN_SECTION: {
    message: 'the migration has a down section, whose statements would undo it',
    hint: 'Nothing was changed. Give only the statements of the up section. If the comment "{marker}" starts no down section, reword it.',
  },
  OBS_MIGRATION_ROLLBACK: {
    message: 'the migration has a ROLLBACK, so it would be recorded without its changes',
    hint: 'Nothing was changed. Remove the ROLLBACK, or write COMMIT. To try a migration, use --plan.',
  },
  OBS_MIGRATION_CHANGED: {
    message: "tenant '{tenant}' has already applied a migration '{migration}' with another text",
    hint: 'Nothing was changed. Use the original text, and give further changes a new name. If this text should take its place, run the command once with --replace-record, and then again without.',
  },
  OBS_MIGRATION_FOREIGN_KEY: {
    message: 'the migration violates a foreign key, or needs one to cascade: {why}',
    hint: 'Nothing was changed. Cascades do not run in a migration that alters or rebuilds a table or turns foreign keys off; if a statement needs them, give it a migration of its own. Before you drop a table for good, delete its rows in such a migration.',
  },
  OBS_TENANT_SIZE_LIMIT: {
    message: 'The database is full: the statement would take it beyond its size limit of {limit}',
    hint: 'Delete rows, or raise the limit with obstandby tenant limit. The statement was rolled back, and its transaction may have been.',
    mysql: { number: 1114, sqlState: 'HY000' },
  },
} as const satisfies Record<string, CatalogueRow>;
