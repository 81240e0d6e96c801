/** Frameworks parse the messages of errors 1062, 1451 and 1452, so these are MySQL's. */
import { expect, test } from 'vitest';
import { useSqlClient } from '../../support/sql-client.ts';

const { rows, firsts, failure } = useSqlClient();

const people = `CREATE TABLE people (id INT AUTO_INCREMENT PRIMARY KEY, email VARCHAR(50) COLLATE utf8mb4_0900_ai_ci, a INT, b VARBINARY(9),
  UNIQUE KEY by_email (email), UNIQUE KEY pair (a, b)); INSERT INTO people VALUES (1, 'ann', 1, x'41ff'), (2, 'bob', 2, x'41ff')`;

test.each([
  ['INSERT INTO people (id) VALUES (2)', '2', 'PRIMARY'],
  ["INSERT INTO people (email) VALUES ('new'), ('ANN'), ('bob')", 'ANN', 'by_email'],
  ["INSERT INTO people (email) VALUES ('änn')", 'änn', 'by_email'],
  ["INSERT INTO people (email) VALUES ('twice'), ('twice')", 'twice', 'by_email'],
  ['INSERT INTO people (a, b) SELECT a, b FROM people', '1-A\\xFF', 'pair'],
  ["UPDATE people SET email = CONCAT('A', 'nn') WHERE id = 2", 'Ann', 'by_email'],
  ['UPDATE people SET a = a + 1 ORDER BY id LIMIT 1', '2-A\\xFF', 'pair'],
  ['UPDATE people SET id = 1 WHERE id = 2', '1', 'PRIMARY'],
  ['ALTER TABLE people ADD UNIQUE one_b (b)', 'A\\xFF', 'one_b'],
])('%s names the value and the key, and changes nothing', async (sql, value, key) => {
  await rows(people);
  const before = await rows('SELECT * FROM people');
  for (const begin of ['DO 0', 'BEGIN']) {
    await rows(begin);
    expect(await failure(sql)).toBe(`1062 Duplicate entry '${value}' for key 'people.${key}'`);
    await rows('COMMIT');
    expect(await rows('SELECT * FROM people')).toEqual(before);
  }
});

test('a duplicate parameter is named, and the transaction goes on', async () => {
  await rows(`${people}; BEGIN; INSERT INTO people (email) VALUES ('cy')`);
  expect(await failure('INSERT INTO people (email) VALUES (?)', ['CY'])).toBe(
    "1062 Duplicate entry 'CY' for key 'people.by_email'",
  );
  await rows('COMMIT');
  expect(await firsts('SELECT email FROM people ORDER BY id')).toEqual(['ann', 'bob', 'cy']);
});

const author = '(`acme`.`books`, CONSTRAINT `by_author` FOREIGN KEY (`author`) REFERENCES `people` (`id`))';
const editor =
  '(`acme`.`books`, CONSTRAINT `books_ibfk_1` FOREIGN KEY (`editor`) REFERENCES `people` (`id`) ON DELETE RESTRICT)';
const child = '1452 Cannot add or update a child row: a foreign key constraint fails';
const parent = '1451 Cannot delete or update a parent row: a foreign key constraint fails';

test.each([
  ['INSERT INTO books VALUES (9, 1)', `${child} ${author}`],
  ['INSERT INTO books VALUES (1, 1), (NULL, 9)', `${child} ${editor}`],
  ['UPDATE books SET editor = 9 LIMIT 1', `${child} ${editor}`],
  ['DELETE FROM people WHERE id = 1', `${parent} ${author}`],
  ['DELETE FROM people WHERE id = 2', `${parent} ${editor}`],
  ['UPDATE people SET id = 7 WHERE id = 1', `${parent} ${author}`],
])('%s names the constraint', async (sql, message) => {
  await rows(`${people}; CREATE TABLE books (author INT, editor INT, CONSTRAINT by_author FOREIGN KEY (author) REFERENCES people (id),
    FOREIGN KEY (editor) REFERENCES people (id) ON DELETE RESTRICT); INSERT INTO books VALUES (1, 2)`);
  expect(await failure(sql)).toBe(message);
  expect(await rows('SELECT * FROM books')).toEqual([[1, 2]]);
});

test("a check names its columns in MySQL's quotes, by which Django finds them", async () => {
  await rows('CREATE TABLE t (`n` INT CHECK (`n` >= 0))');
  expect(await firsts('SELECT check_clause FROM information_schema.check_constraints')).toEqual([
    '(`n` >= 0)',
  ]);
});

test.each([
  ["(1, 'b', 'b')", "'1' for key 'skipping.PRIMARY'"],
  ["(2, 'É', 'b')", "'É' for key 'skipping.s'"],
  ["(2, 'b', 'abd')", "'…' for key 'skipping.…'"],
])('INSERT IGNORE of %s warns of the entry %s', async (row, entry) => {
  await rows(`CREATE TABLE skipping (id INT PRIMARY KEY, s VARCHAR(9) UNIQUE, p VARCHAR(9), UNIQUE (p(2)));
    INSERT INTO skipping VALUES (1, 'e', 'abc'); INSERT IGNORE INTO skipping VALUES ${row}`);
  expect(await rows('SHOW WARNINGS')).toEqual([
    ['Warning', 1062, expect.stringContaining(`Duplicate entry ${entry}`)],
  ]);
});
