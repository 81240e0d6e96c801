/** Errors of strict mode and of expressions, and warnings about definitions. */
import type { CatalogueRow } from '../error-kind.ts';

export const sqlValueErrors = {
  OBS_SQL_OUT_OF_RANGE: {
    message: "Out of range value for column '{column}'",
    hint: 'Use a value within the range of the type, or widen the column. Integers end at 2^63 - 1, also in BIGINT UNSIGNED.',
    mysql: { number: 1264, sqlState: '22003' },
  },
  OBS_SQL_DECIMAL_DIGITS: {
    message:
      "Out of range value for column '{column}': a DECIMAL with a fraction holds 15 significant digits",
    hint: 'Round the value, or store it as text or as an integer of a smaller unit.',
    mysql: { number: 1264, sqlState: '22003' },
  },
  OBS_SQL_DATA_TOO_LONG: {
    message: "Data too long for column '{column}'",
    hint: 'Shorten the value, or widen the column.',
    mysql: { number: 1406, sqlState: '22001' },
  },
  OBS_SQL_DATA_TRUNCATED: {
    message: "Data truncated for column '{column}'",
    hint: 'Use a number without other characters, or a member of the ENUM or SET.',
    mysql: { number: 1265, sqlState: '01000' },
  },
  OBS_SQL_INCORRECT_VALUE: {
    message: "Incorrect {type} value: '{value}' for column '{column}'",
    hint: 'Use a value that matches the column type.',
    mysql: { number: 1366, sqlState: 'HY000' },
  },
  OBS_SQL_INCORRECT_TEMPORAL: {
    message: "Incorrect {type} value: '{value}' for column '{column}'",
    hint: "Use a valid value such as '2024-01-31 10:00:00'. A TIMESTAMP lies between 1970 and 2038.",
    mysql: { number: 1292, sqlState: '22007' },
  },
  OBS_SQL_COMPARED_DATE: {
    message: "Incorrect DATETIME value in a comparison: '{value}'",
    hint: "Use a valid value such as '2024-01-31 10:00:00'. Zeros in a date need another sql_mode.",
    mysql: { number: 1525, sqlState: 'HY000' },
  },
  OBS_SQL_INVALID_JSON_VALUE: {
    message: "Invalid JSON text in value for column '{column}'",
    hint: 'Use a valid JSON document. A JSON string needs its double quotes.',
    mysql: { number: 3140, sqlState: '22032' },
  },
  OBS_SQL_NO_DEFAULT: {
    message: "Field '{column}' doesn't have a default value",
    hint: 'Give the column a value, or declare a default for it.',
    mysql: { number: 1364, sqlState: 'HY000' },
  },
  OBS_SQL_NO_DEFAULT_IN_TRIGGER: {
    message: "Field '{column}' doesn't have a default value, and a trigger on '{table}' gives it none",
    hint: 'Create the trigger again with a value for the column, or declare a default for it.',
    mysql: { number: 1364, sqlState: 'HY000' },
  },
  OBS_SQL_INVALID_DEFAULT: {
    message: "Invalid default value for '{column}'",
    hint: 'Use a default that the column type can store.',
    mysql: { number: 1067, sqlState: '42000' },
  },
  OBS_SQL_INTEGER_OVERFLOW: {
    message: 'BIGINT value is out of range in an expression',
    hint: 'Multiply an operand by 1e0 to compute in floating point.',
    mysql: { number: 1690, sqlState: '22003' },
  },
  OBS_SQL_DIVISION_BY_ZERO: {
    message: 'Division by 0',
    hint: 'Divide by NULLIF(divisor, 0) to get NULL instead.',
    mysql: { number: 1365, sqlState: '22012' },
  },
  OBS_SQL_TRUNCATED_VALUE: {
    message: "Truncated incorrect {type} value: '{value}'",
    hint: 'Correct the value, or exclude its row.',
    mysql: { number: 1292, sqlState: '22007' },
  },
  OBS_SQL_DECIMAL_RESULT: {
    message:
      'A computed DECIMAL has more than 15 significant digits; ROUND its operands, or CAST them to DOUBLE',
    hint: 'For exact results, compute in integers of a smaller unit.',
    mysql: { number: 1264, sqlState: '22003' },
  },
  OBS_SQL_UNGROUPED_COLUMN: {
    message: "Column '{column}' is neither grouped nor aggregated, which sql_mode=only_full_group_by forbids",
    hint: 'Add it to GROUP BY, use ANY_VALUE of it, or remove ONLY_FULL_GROUP_BY from sql_mode.',
    mysql: { number: 1055, sqlState: '42000' },
  },
  OBS_SQL_UNAGGREGATED_COLUMN: {
    message:
      "Column '{column}' is selected beside an aggregate without GROUP BY, which sql_mode=only_full_group_by forbids",
    hint: 'Use ANY_VALUE of it, or remove ONLY_FULL_GROUP_BY from sql_mode.',
    mysql: { number: 1140, sqlState: '42000' },
  },
  OBS_SQL_UNSELECTED_SORT_KEY: {
    message:
      "Column '{column}' is in ORDER BY but not in SELECT DISTINCT, which sql_mode=only_full_group_by forbids",
    hint: 'Select it too, use GROUP BY and sort by MIN or MAX of it, or remove ONLY_FULL_GROUP_BY from sql_mode.',
    mysql: { number: 3065, sqlState: 'HY000' },
  },
  OBS_SQL_TARGET_IN_SUBQUERY: {
    message: "You can't specify target table '{table}' for update in FROM clause",
    hint: 'Read the table through a derived table: (SELECT id FROM (SELECT id FROM t) AS copy).',
    mysql: { number: 1093, sqlState: 'HY000' },
  },
  OBS_SQL_DEFINITION_REFUSED: {
    message: 'This definition is refused because, unlike in MySQL, {what}; {remedy}',
    hint: 'A dump, which turns foreign_key_checks and unique_checks off, loads with a warning instead.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_KEY_REFERENCED: {
    message: "Cannot drop index '{index}': needed in a foreign key constraint of table '{child}'",
    hint: 'Drop the foreign key first, or add another unique key on the same columns.',
    mysql: { number: 1553, sqlState: 'HY000' },
  },
  OBS_SQL_DIFFERS: {
    message: 'Unlike in MySQL, {what}',
    hint: 'See "Differences from MySQL" in docs/reference/mysql.md.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_SUBQUERY_ROWS: {
    message: 'Subquery returns more than 1 row',
    hint: 'Narrow the subquery, add LIMIT 1, or compare with IN.',
    mysql: { number: 1242, sqlState: '21000' },
  },
  OBS_SQL_NO_FULL_TEXT_KEY: {
    message: "Can't find FULLTEXT index matching the column list",
    hint: 'Name exactly the columns of one FULLTEXT key in MATCH, or add such a key.',
    mysql: { number: 1191, sqlState: 'HY000' },
  },
  OBS_SQL_COLLATION_BINARY: {
    message: "Column '{column}' has no collation and compares case-sensitively, unlike in MySQL",
    hint: 'Declare a collation, or set a default first: ALTER DATABASE COLLATE utf8mb4_general_ci (or utf8mb4_bin).',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_NOT_KEPT: {
    message: '{what} is accepted, but not kept',
    hint: 'Remove it from the definition. SHOW CREATE TABLE shows what is kept.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_SERVER_FUNCTION: {
    message: 'SQLite lacks {what}, so other programs cannot run this view or trigger in an exported file',
    hint: 'If they need to, compute the value in your statements instead.',
    mysql: { number: 1235, sqlState: '42000' },
  },
} as const satisfies Record<string, CatalogueRow>;
