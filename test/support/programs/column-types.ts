/** Every column type, in families, each with values that most of its types take. */
import { alternatives, type Rules } from '../differential/grammar.ts';

const family = (types: string, constants: string, computed: string, keyLength = ''): Rules => ({
  ownType: alternatives(types),
  ownConstant: alternatives(constants),
  ownComputed: alternatives(computed),
  keyLength: alternatives(keyLength),
});

/** A program chooses one of these for the column `z`. */
export const families: readonly Rules[] = [
  family(
    `TINYINT ¦ TINYINT UNSIGNED ¦ BOOL ¦ BOOLEAN ¦ SMALLINT SIGNED ¦ MEDIUMINT ¦ INT(4) ¦ INTEGER UNSIGNED ¦ BIGINT ¦ INT1 ¦ INT2 ¦ INT3 ¦ INT4 ¦ INT8 ¦
    YEAR ¦ BIT(8)`,
    "0 ¦ 1 ¦ 7 ¦ -3 ¦ 24 ¦ 100 ¦ 1.5 ¦ 2.5e0 ¦ '12' ¦ TRUE ¦ 0x31 ¦ b'101'",
    '1 - 1 ¦ 7 / 2 ¦ 2 * 3',
  ),
  family(
    `DECIMAL ¦ DEC(5,2) ¦ NUMERIC(20,4) ¦ FIXED(6,1) UNSIGNED ¦ FLOAT ¦ FLOAT(30) ¦ FLOAT(7,2) ¦ DOUBLE PRECISION ¦ DOUBLE(5,2) ¦ REAL`,
    "0 ¦ 7 ¦ -3 ¦ 1.50 ¦ 1.005 ¦ 0.1 ¦ .5 ¦ 2.5e0 ¦ '19.99' ¦ ' 7' ¦ 1000.5 ¦ 0x31",
    '0.1 + 0.2 ¦ 7 / 2 ¦ 1 / 3',
  ),
  family(
    `CHAR(6) {collated} ¦ VARCHAR(6) {collated} ¦ VARCHAR(6) {collated} ¦ CHARACTER VARYING(6) {collated} ¦ TINYTEXT {collated} ¦ TEXT {collated} ¦
    MEDIUMTEXT {collated} ¦ LONGTEXT {collated} ¦ NCHAR(6) ¦ NATIONAL VARCHAR(6) ¦ NVARCHAR(6)`,
    `'' ¦ 'a' ¦ 'A' ¦ 'a ' ¦ 'ä' ¦ 'ss' ¦ 'ß' ¦ 'Я' ¦ '😀' ¦ 'it''s' ¦ 'a\\\\b' ¦ '007' ¦ 'too long' ¦ 12 ¦ 1.50 ¦ _utf8mb4'b' ¦ N'b' ¦ x'41'`,
    "CONCAT('a', 1.50) ¦ UPPER('ä') ¦ 1e3",
    '(3)',
  ),
  family(
    'BINARY(4) ¦ VARBINARY(6) ¦ TINYBLOB ¦ BLOB ¦ MEDIUMBLOB ¦ LONGBLOB',
    "'' ¦ 'a' ¦ 'A' ¦ 'a ' ¦ 'ä' ¦ '007' ¦ x'00ff' ¦ x'6100' ¦ 0x27 ¦ _binary'b' ¦ 12 ¦ b'1000001'",
    "UNHEX('c328') ¦ CONCAT('a', x'ff')",
    '(3)',
  ),
  family(
    'DATE ¦ DATETIME ¦ DATETIME(2) ¦ DATETIME(6) ¦ TIMESTAMP ¦ TIMESTAMP(3)',
    `'2024-01-31' ¦ '2024-2-9' ¦ '2024-01-31 10:05:09' ¦ '2023-12-31 23:59:59.996' ¦ '2024-01-31T10:05:09+02:00' ¦ 20240229 ¦ '1960-05-01' ¦
    '0000-00-00' ¦ '2023-02-30'`,
    "DATE '2024-01-31' + INTERVAL 1 MONTH ¦ FROM_UNIXTIME(86400.5)",
  ),
  family(
    'TIME ¦ TIME(2) ¦ TIME(6)',
    "'10:05:09' ¦ '9:00' ¦ '-01:30:00' ¦ '100:00:01' ¦ '23:59:59.996' ¦ '1 02:00:00' ¦ 100509 ¦ 0",
    "SEC_TO_TIME(90.5) ¦ TIMESTAMP '2024-01-31 10:05:09'",
  ),
  family(
    "ENUM('b', 'a', 'ä ß') ¦ ENUM('20', '10', 'a', 'b') ¦ ENUM('a', 'b', 'A') COLLATE utf8mb4_bin ¦ SET('b', 'a', 'c') ¦ SET('a', 'b', '10')",
    "'a' ¦ 'b' ¦ 'A' ¦ 'a ' ¦ 'a,b' ¦ '10' ¦ '' ¦ 'ä ß' ¦ 1 ¦ 2 ¦ '2'",
    "LOWER('B') ¦ 1 + 1",
  ),
  family(
    'JSON',
    `'{"b":1,"a":[1.5,"é"]}' ¦ '[1, null]' ¦ '"a"' ¦ '7' ¦ '1.0' ¦ 'null' ¦ 'true' ¦ 'no document'`,
    "JSON_OBJECT('k', 1, 'a', 'b') ¦ JSON_ARRAY() ¦ CAST(7 AS JSON)",
  ),
];

export const typeRules: Rules = {
  collated: alternatives(`
    ¦ COLLATE {caselessCollation} ¦ COLLATE {caselessCollation} ¦ COLLATE utf8mb4_bin ¦ COLLATE utf8mb4_0900_bin ¦ BINARY ¦ CHARACTER SET utf8mb3 ¦
    CHARSET ascii ¦ CHARACTER SET latin1 COLLATE latin1_bin`),
  caselessCollation: alternatives(
    'utf8mb4_0900_ai_ci ¦ utf8mb4_0900_as_ci ¦ utf8mb4_general_ci ¦ utf8mb4_unicode_ci ¦ utf8mb4_unicode_520_ci',
  ),
  ownValue: alternatives('{ownConstant} ¦ {ownConstant} ¦ {ownConstant} ¦ {ownComputed} ¦ NULL'),
  ownDefault: alternatives('{ownConstant} ¦ ({ownConstant}) ¦ ({ownComputed})'),
  anyType: families.map((_, at) => `{type${at}}`),
  ...Object.fromEntries(families.map(({ ownType }, at) => [`type${at}`, ownType])),
  // A table with one of these may be refused, so only ALTER TABLE draws them.
  rareType: alternatives(`
    INT(5) ZEROFILL ¦ VARCHAR(6) CHARACTER SET latin1 ¦ VARCHAR(6) COLLATE utf8mb4_0900_as_cs ¦ VARCHAR(6) COLLATE utf8mb4_swedish_ci ¦
    VARCHAR(6) CHARACTER SET utf16 ¦ CHAR(6) CHARACTER SET binary ¦ CHAR(6) BYTE ¦ VARCHAR(6) ASCII ¦ VARCHAR(6) UNICODE ¦ LONG VARCHAR ¦ LONG VARBINARY ¦ LONG NOT NULL ¦ INT INVISIBLE`),
};
