/** Errors of schema changes. */
import type { CatalogueRow } from '../error-kind.ts';

export const schemaErrors = {
  OBS_SQL_MULTIPLE_PRIMARY_KEYS: {
    message: 'Multiple primary key defined',
    hint: 'Drop the existing primary key in the same statement.',
    mysql: { number: 1068, sqlState: '42000' },
  },
  OBS_SQL_AUTO_COLUMN_WITHOUT_KEY: {
    message: 'Incorrect table definition; there can be only one auto column and it must be defined as a key',
    hint: 'Remove AUTO_INCREMENT from the column in the same statement, or give it a key.',
    mysql: { number: 1075, sqlState: '42000' },
  },
  OBS_SQL_GENERATED_VALUE: {
    message: "The value specified for generated column '{column}' in table '{table}' is not allowed",
    hint: 'Omit the column, or give DEFAULT.',
    mysql: { number: 3105, sqlState: 'HY000' },
  },
  OBS_SQL_LAST_COLUMN: {
    message: "You can't delete all columns with ALTER TABLE",
    hint: 'Use DROP TABLE.',
    mysql: { number: 1090, sqlState: '42000' },
  },
  OBS_SQL_COLUMN_HAS_NULL: {
    message: "Invalid use of NULL value in column '{column}'",
    hint: 'Update the rows that hold NULL, then repeat the statement.',
    mysql: { number: 1138, sqlState: '22004' },
  },
  OBS_SQL_NEEDED_BY_FOREIGN_KEY: {
    message: "Cannot drop '{name}': needed in a foreign key constraint",
    hint: 'Drop the foreign key first.',
    mysql: { number: 1828, sqlState: 'HY000' },
  },
  OBS_SQL_NO_REFERENCED_TABLE: {
    message: "Failed to open the referenced table '{table}'",
    hint: 'Create the referenced table first.',
    mysql: { number: 1824, sqlState: 'HY000' },
  },
  OBS_SQL_CONSTRAINT_EXISTS: {
    message: "Duplicate constraint name '{name}'",
    hint: 'Use another name.',
    mysql: { number: 1826, sqlState: 'HY000' },
  },
  OBS_SQL_NO_SUCH_TRIGGER: {
    message: "Trigger '{name}' does not exist",
    hint: 'SHOW TRIGGERS lists the triggers.',
    mysql: { number: 1360, sqlState: 'HY000' },
  },
  OBS_SQL_TRIGGER_EXISTS: {
    message: "Trigger '{name}' already exists",
    hint: 'Use another name, or drop the trigger first.',
    mysql: { number: 1359, sqlState: 'HY000' },
  },
} as const satisfies Record<string, CatalogueRow>;
