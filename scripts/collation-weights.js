/**
 * Prints `src/builtins/values/weight-tables.ts` from the weights that a MySQL 8 server reports for each
 * character: `node scripts/collation-weights.js mysql://user@127.0.0.1:3306`. It documents how the tables
 * were made. Indexes store these weights, so a released table must never change.
 */
import { brotliCompressSync } from 'node:zlib';
import { createConnection } from 'mysql2/promise';
import { singleByteCollations } from '../src/base/collations.ts';

const collations = {
  general: 'utf8mb4_general_ci',
  uca400: 'utf8mb4_unicode_ci',
  uca520: 'utf8mb4_unicode_520_ci',
  uca900: 'utf8mb4_0900_ai_ci',
  accents: 'utf8mb4_0900_as_ci',
};
const slots = 0x30200;

const connection = await createConnection({ uri: process.argv[2] ?? '', rowsAsArray: true });
await connection.query(`SET cte_max_recursion_depth = ${slots}`);
process.stdout.write(`/**
 * The weights of each character in MySQL's collations, printed by \`scripts/collation-weights.js\`. All
 * but \`general\` follow the Unicode Consortium's default collation table. Indexes store these weights, so
 * they must never change.
 *
 * A table is base64 of Brotli of little-endian 16-bit numbers. Each character has a count and its weights,
 * and each weight is the difference from the last one at that position. U+E0000 to U+E01FF follow U+2FFFF.
 */
export const weightTables = {\n`);
for (const [name, collation] of Object.entries(collations)) {
  const [rows] = await connection.query(
    `WITH RECURSIVE slot (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM slot WHERE n + 1 < ${slots})
     SELECT HEX(WEIGHT_STRING(CONVERT(CHAR(CASE WHEN n BETWEEN 0xd800 AND 0xdfff THEN 65533 WHEN n >= 0x30000 THEN n + 0xb0000 ELSE n END
       USING utf32) USING utf8mb4) COLLATE ${collation})) FROM slot ORDER BY n`,
  );
  /** @type {number[]} */
  const last = [];
  const numbers = /** @type {string[][]} */ (rows).flatMap(([hex]) => {
    const all = (hex?.match(/.{4}/g) ?? []).map(digits => Number.parseInt(digits, 16));
    // The second level follows a zero.
    const weights = name === 'accents' ? all.slice(all.indexOf(0) + 1) : all;
    const differences = weights.map((weight, at) => weight - (last[at] ?? 0));
    last.splice(0, weights.length, ...weights);
    return [weights.length, ...differences];
  });
  process.stdout.write(
    `  ${name}:\n    '${brotliCompressSync(new Uint16Array(numbers)).toString('base64')}',\n`,
  );
}
process.stdout.write(`};

/** Base64 of Brotli of a character set's characters in a collation's order. U+FFFF separates unequal ones. */
export const singleByteOrders = {\n`);
for (const collation of Object.keys(singleByteCollations)) {
  const [set] = collation.split('_');
  const [rows] = await connection.query(
    `WITH RECURSIVE byte (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM byte WHERE n < 255)
     SELECT GROUP_CONCAT(CONVERT(c USING utf8mb4) ORDER BY n SEPARATOR '')
     FROM (SELECT n, CHAR(n USING ${set}) COLLATE ${collation} AS c FROM byte) AS characters
     WHERE n = 63 OR HEX(CONVERT(c USING utf8mb4)) <> '3F'
     GROUP BY c ORDER BY c`,
  );
  const order = /** @type {string[][]} */ (rows).flat().join('\uffff');
  process.stdout.write(`  ${collation}:\n    '${brotliCompressSync(order).toString('base64')}',\n`);
}
process.stdout.write('};\n');
await connection.end();
