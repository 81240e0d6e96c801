/** FULLTEXT keys follow their table through writes and schema changes. */
import { beforeEach, expect, test } from 'vitest';
import { useSqlClient } from '../../support/sql-client.ts';

const { rows, firsts, failure } = useSqlClient();

const found = (words: string, table = 'posts', columns = 'title, body') =>
  firsts(`SELECT id FROM ${table} WHERE MATCH (${columns}) AGAINST (? IN BOOLEAN MODE) ORDER BY id`, [words]);

beforeEach(async () => {
  await rows(`CREATE TABLE posts (id INT NOT NULL, title VARCHAR(99), body TEXT, UNIQUE KEY (id), FULLTEXT KEY words (title, body));
    INSERT INTO posts VALUES (1, 'Foxes', 'The quick brown fox'), (2, 'Dogs', 'A lazy dog and a fox, a fox, a fox'), (3, 'Café', NULL)`);
});

test('the key is listed, and its search table is not', async () => {
  expect(await firsts('SHOW TABLES')).toEqual(['posts']);
  expect(await firsts('SHOW TRIGGERS')).toEqual([]);
  const [[, text] = []] = await rows('SHOW CREATE TABLE posts');
  expect(text).toMatch(
    /FULLTEXT KEY `words` \(`title`,`body`\)\n\) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci$/,
  );
  expect(await rows('SELECT index_name, index_type FROM information_schema.statistics ORDER BY 1')).toEqual([
    ['id', 'BTREE'],
    ['words', 'FULLTEXT'],
    ['words', 'FULLTEXT'],
  ]);
});

test('the entries of replaced rows do not pile up', async () => {
  await rows(Array(200).fill("REPLACE INTO posts VALUES (1, 'a', 'b'), (2, 'c', 'd')").join(';'));
  await rows("SET ob_sql_dialect = 'sqlite'");
  const [entries] = await firsts('SELECT count(*) FROM "posts$words$fulltext"');
  await rows("SET ob_sql_dialect = 'mysql'");
  expect(entries).toBeLessThan(100);
});

test.each([
  ['fox', [1, 2]],
  ['CAFE dogs', [2, 3]],
  ['+fox -lazy', [1]],
  ['+fox +(quick missing)', [1]],
  ['+fox lazy', [1, 2]],
  ['-fox', []],
  ['"brown fox"', [1]],
  ['"fox brown"', []],
  ['qui*', [1]],
  ['the', []],
  ['', []],
  ['c0: NEAR(" ^', []],
])('MATCH in boolean mode finds %j', async (words, ids) => {
  expect(await found(words)).toEqual(ids);
});

test('MATCH gives a relevance, and needs a key on its columns', async () => {
  const match = "MATCH (p.body, p.title) AGAINST ('-fox')";
  expect(await rows(`SELECT id, ${match} > 0 FROM posts AS p ORDER BY ${match} DESC`)).toEqual([
    [2, 1],
    [1, 1],
    [3, 0],
  ]);
  expect(await firsts(`SELECT id FROM posts AS p WHERE ${match}`)).toEqual([2, 1]);
  expect(await failure("SELECT 1 FROM posts WHERE MATCH (title) AGAINST ('fox')")).toMatch(/^1191 /);
});

test('MATCH follows writes', async () => {
  await rows(
    "UPDATE posts SET body = 'a fox' WHERE id = 3; DELETE FROM posts WHERE id = 1; REPLACE INTO posts VALUES (2, 'Cats', '')",
  );
  await rows("BEGIN; INSERT INTO posts VALUES (4, 'fox', ''); ROLLBACK; OPTIMIZE TABLE posts");
  expect([await found('fox'), await found('cats')]).toEqual([[3], [2]]);
  await rows("TRUNCATE posts; INSERT INTO posts VALUES (5, 'Birds', '')");
  expect([await found('fox cats'), await found('birds')]).toEqual([[], [5]]);
});

test('MATCH follows renames and rebuilds', async () => {
  await rows(
    'DELETE FROM posts WHERE id = 1; RENAME TABLE posts TO old, old TO notes; CREATE TABLE posts LIKE notes',
  );
  await rows(
    'ALTER TABLE notes RENAME COLUMN body TO text, RENAME KEY words TO terms, MODIFY id BIGINT NOT NULL',
  );
  await rows("INSERT INTO notes VALUES (7, '', 'fox'); INSERT INTO posts VALUES (8, '', 'fox')");
  expect([await found('fox', 'notes', 'title, text'), await found('fox')]).toEqual([[2, 7], [8]]);
  await rows(
    'ALTER TABLE notes DROP COLUMN title; DROP INDEX terms ON notes; CREATE FULLTEXT INDEX terms ON notes (text)',
  );
  await rows('ALTER TABLE posts ADD FULLTEXT (body)');
  expect([await found('fox', 'notes', 'text'), await found('fox', 'posts', 'body')]).toEqual([[2, 7], [8]]);
});
