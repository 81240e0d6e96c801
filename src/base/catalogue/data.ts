/** Errors of scripts, migrations and size limits. */
import type { CatalogueRow } from '../error-kind.ts';

export const dataErrors = {
  OBS_SCRIPT_UNFINISHED: {
    message: 'the script ends inside a transaction, which was rolled back',
    hint: 'End the script with COMMIT.',
  },
  OBS_MIGRATION_CHANGED: {
    message: "tenant '{tenant}' has already applied a migration '{migration}' with another text",
    hint: 'Nothing was changed. Use the original text, and give further changes a new name.',
  },
  OBS_MIGRATION_FOREIGN_KEY: {
    message: 'the migration violates a foreign key, or needs one to cascade',
    hint: 'Nothing was changed. Cascades do not run in a migration that alters a table or turns foreign keys off; if a statement needs them, give it a migration of its own.',
  },
  OBS_TENANT_SIZE_LIMIT: {
    message: 'The database is full: the statement would take it beyond its size limit of {limit}',
    hint: 'Delete rows, or raise the limit with obstandby tenant limit. The statement was rolled back, and its transaction may have been.',
    mysql: { number: 1114, sqlState: 'HY000' },
  },
} as const satisfies Record<string, CatalogueRow>;
