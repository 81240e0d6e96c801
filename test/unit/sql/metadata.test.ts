/**
 * `information_schema` and SHOW as drivers read them. The expected values are those of MySQL with
 * `lower_case_table_names = 1`.
 */
import { beforeAll, expect, test } from 'vitest';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

beforeAll(async () => {
  const client = await connect({ multipleStatements: true });
  await client.query(`CREATE TABLE shop (id BIGINT UNSIGNED PRIMARY KEY, zipCode INT NOT NULL, UNIQUE KEY by_zip (zipCode));
    CREATE TABLE item (zip INT, price DECIMAL(6,2) DEFAULT 1.5, flags BIT(9) DEFAULT b'101', weight FLOAT(7,3), tags SET('x','yz'),
      FOREIGN KEY (zip) REFERENCES shop (zipCode));
    CREATE VIEW near AS SELECT id, zipCode + 1 AS zip FROM shop`);
});

const columns = 'information_schema.COLUMNS';

test.each([
  [`SELECT 1 FROM ${columns} WHERE TABLE_NAME = 'SHOP' AND IS_NULLABLE = 'no'`, 2],
  [`SELECT 1 FROM ${columns} WHERE 'ZIPCODE' IN (COLUMN_NAME, '')`, 1],
  [`SELECT 1 FROM ${columns} WHERE CONCAT(COLUMN_NAME, '!') = 'ZIPCODE!'`, 1],
  [`SELECT 1 FROM ${columns} WHERE BINARY COLUMN_NAME = 'ZIPCODE' OR DATA_TYPE = 'INT'`, 0],
  ["SELECT 1 FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_COLUMN_NAME = 'ZIPCODE'", 1],
  [
    "SELECT 1 FROM information_schema.KEY_COLUMN_USAGE JOIN information_schema.TABLE_CONSTRAINTS USING (TABLE_NAME, CONSTRAINT_NAME) WHERE CONSTRAINT_NAME = 'primary'",
    1,
  ],
  ["SHOW COLUMNS FROM shop WHERE Field = 'ZIPCODE' AND `Null` = 'no'", 1],
  ["SHOW KEYS FROM shop WHERE Key_name = 'BY_ZIP' AND `Null` = ''", 1],
  ["SHOW TABLE STATUS WHERE Engine = 'innodb'", 2],
  ["SHOW VARIABLES WHERE Variable_name IN ('AUTOCOMMIT') AND Value = 'on'", 1],
  [
    'SELECT ROUTINE_COMMENT, PARAMETER_MODE FROM information_schema.ROUTINES, information_schema.PARAMETERS',
    0,
  ],
  ['SELECT GRANTEE FROM information_schema.COLUMN_PRIVILEGES', 0],
  [
    "SELECT t.grantor, c.column_priv FROM mysql.columns_priv c, mysql.tables_priv t WHERE c.db = t.db AND t.db = 'acme'",
    0,
  ],
])('%s has %i rows', async (sql, count) => {
  expect(await rowsOf(await connect(), sql)).toHaveLength(count);
});

test('columns have their sizes and defaults, and those of a view their types', async () => {
  const sql = `SELECT data_type, coalesce(NUMERIC_PRECISION, CHARACTER_MAXIMUM_LENGTH), NUMERIC_SCALE, IF(TABLE_NAME = 'item', COLUMN_DEFAULT, '')
    FROM ${columns} WHERE TABLE_NAME <> 'shop' ORDER BY TABLE_NAME, ORDINAL_POSITION`;
  expect(await rowsOf(await connect(), sql)).toEqual([
    ['int', 10, 0, null],
    ['decimal', 6, 2, '1.50'],
    ['bit', 9, null, "b'101'"],
    ['float', 7, 3, null],
    ['set', 4, null, null],
    ['bigint', 20, 0, ''],
    ['bigint', 19, 0, ''],
  ]);
});

test('a foreign key names the key that it refers to, and a view its query, under upper-case labels', async () => {
  const client = await connect({ rowsAsArray: false });
  const sql =
    'SELECT unique_constraint_name, view_definition FROM information_schema.REFERENTIAL_CONSTRAINTS, information_schema.VIEWS';
  expect(await rowsOf(client, sql)).toEqual([
    { UNIQUE_CONSTRAINT_NAME: 'by_zip', VIEW_DEFINITION: 'SELECT id, zipCode + 1 AS zip FROM shop' },
  ]);
});
