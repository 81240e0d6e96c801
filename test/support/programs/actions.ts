/** The grammar of what a program does with its tables. */
import { alternatives, type Rules } from '../differential/grammar.ts';
import { statementGrammar } from '../differential/statements.ts';

export const actionRules: Rules = {
  step: alternatives(`
    {insert} ¦ {insert} ¦ {insert} ¦ {update} ¦ {update} ¦ {update} ¦ {delete} ¦ {query} ¦ {query} ¦ {query} ¦ {single} ¦ {change} ¦ {change} ¦ {transaction} ¦
    {transaction} ¦ {session} ¦ {prepared} ¦ {beside}`),
  beside: alternatives('{byAnother} ¦ {byAnother} ¦ {tree}'),
  byAnother: alternatives(`
    {fillT} -- by another client ¦ {fillM} -- by another client ¦ ALTER TABLE m {changeOfM} -- by another client ¶ {prepared} ¦
    BEGIN ¶ {write} ¶ SELECT t.id, t.k, t.p, u.id FROM t LEFT JOIN u ON u.t_id = t.id -- by another client ¶ {end}`),
  prepared: alternatives(`
    INSERT INTO m (code, z) VALUES (?, ?) -- with {person} and {ownConstant} ¦ UPDATE m SET z = ? WHERE id = ? -- with {ownConstant} and {id} ¦
    UPDATE m SET n = n + 1 WHERE z {compares} ? -- with {ownConstant} ¦ DELETE FROM m WHERE code = ? -- with {person} ¦
    UPDATE t SET p = p + ?, ci = ? WHERE k = ? -- with {price} and {person} and {group} ¦
    INSERT INTO t (id, k, dt) VALUES (?, ?, ?) ON DUPLICATE KEY UPDATE k = VALUES(k) -- with {id} and {group} and {instant}`),
  tree: [
    `CREATE TABLE IF NOT EXISTS tag (name VARCHAR(8) COLLATE {tagCollation} PRIMARY KEY) ¶
      CREATE TABLE IF NOT EXISTS node (id INT PRIMARY KEY, parent INT, name VARCHAR(8) COLLATE {tagCollation},
        FOREIGN KEY (parent) REFERENCES node (id) ON DELETE {action}, FOREIGN KEY (name) REFERENCES tag (name) ON DELETE {action} ON UPDATE {action}) ¶
      INSERT INTO tag VALUES ('Émile'), ('apple'), ('Zoë') ¶ INSERT INTO node VALUES (1, NULL, 'apple'), (2, 1, 'Émile'), (3, 2, NULL) ¶
      {treeWrite} ¶ {treeWrite} ¶ {treeWrite}`,
  ],
  treeWrite: alternatives(`
    INSERT INTO node VALUES ({id}, {id}, {person}) ¦ INSERT INTO node (id, parent) VALUES (5, {id}), (4, {id}) ON DUPLICATE KEY UPDATE name = NULL ¦
    UPDATE node SET parent = {id}, name = {person} WHERE id = {id} ¦ UPDATE node SET id = id + 10 WHERE id = {id} ¦ DELETE FROM node WHERE id = {id} ¦
    DELETE FROM node ORDER BY id {direction} ¦ UPDATE tag SET name = {person} WHERE name = {person} ¦ DELETE FROM tag WHERE name = {person}`),
  write: alternatives('{insert} ¦ {insert} ¦ {update} ¦ {update} ¦ {delete}'),
  // The others insert in an order, or delete from two tables, as a plan decides.
  single: [
    '{short}',
    ...statementGrammar.choices['statement'].filter(form => /^(SELECT|WITH|UPDATE t SET)/.test(form)),
  ],

  id: alternatives('1 ¦ 2 ¦ 3 ¦ 4 ¦ 5 ¦ 6'),
  group: alternatives('3 ¦ 3 ¦ 0 ¦ -2 ¦ 10'),
  price: alternatives('19.99 ¦ -0.50 ¦ 1000 ¦ 0.1 ¦ 0.2 ¦ 1.005 ¦ NULL'),
  word: alternatives("'apple' ¦ 'pear' ¦ 'Pear' ¦ '7' ¦ 'x' ¦ 'é'"),
  person: alternatives("'Émile' ¦ 'emile' ¦ 'Zoë' ¦ 'apple' ¦ 'APPLE ' ¦ 'straße' ¦ NULL"),
  day: alternatives("'2024-01-31' ¦ '2024-02-29' ¦ '1999-07-04' ¦ NULL"),
  instant: alternatives("'2024-01-31 10:05:09' ¦ '2024-02-29' ¦ '2023-06-01 23:59:59.999' ¦ NULL"),
  document: alternatives(`
    '{"a": 1, "s": "x", "l": [1, 2], "o": {"k": true}, "z": null}' ¦ '{"s": "10", "a": 2.5, "l": []}' ¦ '[10, 9, {"a": 1}]' ¦ NULL`),
  fillT: alternatives(`
    INSERT INTO t SET id = NULL, i = {whole}, b = {whole}, n = {count}, p = {price}, q = 0.0725, f = 2.5, s = {word}, c = 'ab', ci = {person}, x = 'a,b,c', e = 'high',
      d = {day}, dt = {instant}, df = {instant}, tm = '10:05:09', j = {document}, k = {group} ¦
    INSERT INTO t SET id = DEFAULT, b = 4000000000, n = 12, p = {price}, q = -12.3456, f = -0.125, s = '12 monkeys', c = '7', ci = {person}, e = 'low', d = {day},
      dt = {instant}, tm = '-01:30:00', j = {document}, k = {group}`),
  fillU: alternatives('INSERT INTO u VALUES ({id}, {id}, {price}, {word}, {day})'),
  fillM: alternatives(
    'INSERT INTO m (z) VALUES ({ownValue}) ¦ INSERT INTO m (code, z) VALUES ({person}, {ownValue})',
  ),

  newId: alternatives("NULL ¦ NULL ¦ 0 ¦ '0' ¦ DEFAULT ¦ 1 - 1 ¦ {id} ¦ 20"),
  priority: alternatives('¦ ¦ ¦ ¦ LOW_PRIORITY'),
  insert: alternatives(`
    {fillT} ¦ {fillU} ¦ {fillM} ¦ {fillM} ¦ INSERT {priority} INTO t (id, k, p) VALUES ({newId}, {group}, {price}), ({newId}, {group}, {price}) ¦
    INSERT HIGH_PRIORITY t (k) VALUE ({group}); SELECT ROW_COUNT() ¦ INSERT DELAYED INTO m (id, z) VALUES ROW({newId}, {ownValue}) ¦
    INSERT IGNORE INTO t (id, k, p, ci) VALUES ({newId}, {group}, {price}, {person}) ¦ INSERT IGNORE INTO m (code, z) VALUES ({person}, {ownValue}) ¦
    INSERT IGNORE INTO total VALUES ({group}, {given}, {given}), ({group}, 1, {price}) ¦
    REPLACE INTO t (id, k, p) VALUES ({id}, {group}, {price}) ¦ REPLACE INTO m (code, z) VALUES ({person}, {ownValue}) ¦
    REPLACE u VALUES ({id}, {id}, {price}, {word}, {day}) ¦ REPLACE INTO total VALUES ({group}, 1, {price}), ({group}, 2, {price}) ¦
    REPLACE INTO total SELECT k, COUNT(*), SUM(p) FROM t GROUP BY k ¦
    INSERT INTO t (id, k, p) VALUES ({id}, {group}, {price}) ON DUPLICATE KEY UPDATE p = p + VALUES(p), i = p ¦
    INSERT INTO t (id, k) VALUES ({id}, {group}), ({id}, {group}) AS given ON DUPLICATE KEY UPDATE k = given.k ¦
    INSERT INTO m (code, n) VALUES ({person}, {count}) AS given (a, b) ON DUPLICATE KEY UPDATE n = b ¦
    INSERT INTO m (id, code) VALUES ({id}, {person}) ON DUPLICATE KEY UPDATE n = n + 1 ¦
    INSERT INTO m (code) VALUES ({person}) ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id), z = {ownValue} ¦
    INSERT INTO total (k, amount) SELECT t.k, {exact} FROM t ORDER BY t.id ON DUPLICATE KEY UPDATE amount = total.amount + VALUES(amount) ¦
    INSERT INTO t (k, p, ci) SELECT u.id, u.v, u.w FROM u ORDER BY u.id DESC LIMIT 2 ¦ INSERT INTO m (n, z) SELECT n, z FROM m ORDER BY id LIMIT 2 ¦
    INSERT INTO m (z) SELECT {value} FROM t ORDER BY t.id LIMIT 2 ¦ INSERT INTO trail (said) SELECT z FROM m ¦
    INSERT INTO u (id, t_id, w) VALUES ({id}, LAST_INSERT_ID(), {word}) ¦ SET @given = {ownValue} ¶ INSERT INTO m (z) VALUES (@given)`),
  assigned: alternatives(`
    i = {int} ¦ p = {exact} ¦ k = {group} ¦ p = p + 0.1, f = p ¦ ci = {person} ¦ ci = UPPER(ci) ¦ x = {shown} ¦ dt = {moment} ¦ j = {json} ¦ k = DEFAULT ¦ i = i ¦
    e = {count} ¦ s = {word}, x = s`),
  chosen: alternatives(`
    WHERE id = {id} ¦ WHERE id = {id} ¦ WHERE {condition} ¦ WHERE k = {group} ¦ WHERE t.id IN (SELECT t_id FROM u) ¦ ORDER BY {sorted} {direction}, id LIMIT 2 ¦
    WHERE NOT EXISTS (SELECT 1 FROM u WHERE u.t_id = t.id) ORDER BY id DESC LIMIT 1`),
  // A joined row has one partner, since MySQL does not define which of several gives its values.
  update: alternatives(`
    UPDATE {priority} t SET {assigned} {chosen} ¦ UPDATE t SET {assigned} {chosen}; SELECT ROW_COUNT() ¦ UPDATE t SET {assigned}, {assigned} WHERE id > {count} ¦
    UPDATE IGNORE t SET {assignment} WHERE id = {id} ¦ UPDATE t SET id = id + 10 WHERE id = {id} ¦ UPDATE u SET t_id = {id}, v = {price} WHERE id = {id} ¦
    UPDATE IGNORE u SET w = {word} ORDER BY id ¦ UPDATE u SET id = id + 1 ORDER BY id DESC ¦ UPDATE m SET z = {ownValue} WHERE id = {id} ¦
    UPDATE m SET n = n + 1 WHERE z {compares} {ownConstant} ¦ UPDATE m SET z = DEFAULT, code = {person} WHERE id = {id} ¦
    UPDATE total SET n = LAST_INSERT_ID(n + 1) WHERE k = {group} ¦ UPDATE u {join} t ON t.id = u.t_id SET u.v = t.p * 2 WHERE t.k <> {group} ¦
    UPDATE u, t SET u.at = t.d, t.b = t.k WHERE u.id = t.id ¦
    UPDATE t JOIN (SELECT t_id, SUM(v) AS summed FROM u GROUP BY t_id) AS o ON o.t_id = t.id SET t.p = o.summed ¦
    WITH o AS (SELECT MAX(id) AS id FROM u) UPDATE t JOIN o USING (id) SET t.i = {whole}`),
  delete: alternatives(`
    DELETE {priority} FROM t {chosen} ¦ DELETE QUICK IGNORE FROM t WHERE id = {id} ¦ DELETE FROM u WHERE id = {id} ¦ DELETE FROM m ORDER BY id DESC LIMIT 1 ¦
    DELETE FROM m WHERE z = {ownConstant} ¦ DELETE {deletedTables} FROM t JOIN u ON u.t_id = t.id WHERE t.k = {group} ¦
    DELETE FROM u USING u LEFT OUTER JOIN t ON t.id = u.t_id WHERE t.id IS NULL ¦ DELETE FROM total WHERE k = {group} ¦ DELETE FROM trail`),

  selectOption: alternatives(`
    ALL ¦ DISTINCTROW ¦ HIGH_PRIORITY ¦ STRAIGHT_JOIN ¦ SQL_SMALL_RESULT ¦ SQL_BIG_RESULT ¦ SQL_BUFFER_RESULT ¦ SQL_NO_CACHE ¦ /*+ NO_INDEX(t) */ ¦
    /*+ SET_VAR(sort_buffer_size = 1M) */ ¦ /*+ SET_VAR(sql_select_limit = 1) */ ¦ /*+ MAX_EXECUTION_TIME(100000) */`),
  indexHint: alternatives(
    'USE INDEX () ¦ FORCE KEY FOR JOIN (PRIMARY) ¦ IGNORE INDEX FOR ORDER BY (PRIMARY) ¦ USE INDEX FOR GROUP BY (PRIMARY)',
  ),
  locking: alternatives('FOR UPDATE ¦ FOR SHARE NOWAIT ¦ FOR UPDATE OF t SKIP LOCKED ¦ LOCK IN SHARE MODE'),
  anyJoin: alternatives('{join} ¦ INNER JOIN ¦ CROSS JOIN ¦ STRAIGHT_JOIN ¦ RIGHT OUTER JOIN'),
  query: alternatives(`
    SELECT t.id, {call} FROM t ¦ SELECT t.id, {call} FROM t ¦ SELECT t.id, {call} FROM t ¦ SELECT t.id, {realCall} FROM t ¦ SELECT * FROM shown ¦
    {ownQuery} ¦ {ownQuery} ¦ {rareQuery} ¦ {rareQuery}`),
  ownQuery: alternatives(`
    SELECT id FROM m WHERE z {compares} {ownConstant} ¦ SELECT id FROM m WHERE z IN ({ownConstant}, {ownConstant}) ¦ SELECT id FROM m ORDER BY z {direction}, id ¦
    SELECT COUNT(DISTINCT z), COUNT(DISTINCT code) FROM m ¦ SELECT id, CONCAT(z), LENGTH(z) FROM m ¦ SELECT a.id, b.id FROM m AS a JOIN m AS b ON a.z < b.z ¦
    SELECT id FROM m WHERE code = {person} ¦ SELECT id FROM m WHERE code LIKE {pattern}`),
  rareQuery: alternatives(`
    SELECT {statistic} FROM t GROUP BY t.k ¦ SELECT t.id, {ranked} FROM t WINDOW byId AS (ORDER BY t.id) ¦ SELECT {selectOption} t.k FROM t {indexHint} {locking} ¦
    SELECT t.id, u.id FROM t {anyJoin} u ON u.t_id = t.id ¦ SELECT total.k, t.id, u.id FROM total, t {join} u ON u.t_id = t.id ¦ SELECT * FROM u NATURAL JOIN m ¦
    SELECT SQL_CALC_FOUND_ROWS id FROM t ORDER BY id LIMIT 1, 2; SELECT FOUND_ROWS() ¦ (SELECT id FROM t) UNION DISTINCT (SELECT k FROM total) ORDER BY 1 LIMIT 3 OFFSET 1 ¦
    WITH RECURSIVE r (n) AS (SELECT 1 FROM DUAL UNION ALL SELECT n + 1 FROM r WHERE n < 4) SELECT r.n, t.k FROM r LEFT JOIN t ON t.id = r.n ¦
    SELECT * FROM t ORDER BY RAND({whole}) LIMIT 3 ¦ SELECT id FROM shown WHERE y IS NOT NULL ¦ SET @given := {ownValue} ¶ SELECT @given ¦
    SELECT GET_LOCK('a', 0), IS_FREE_LOCK('a'), IS_USED_LOCK('b') ¶ SELECT RELEASE_LOCK('a'), RELEASE_ALL_LOCKS() ¦ {refused}`),
  // They are drawn so that they are compared if the dialect ever accepts them.
  refused: alternatives(`
    SELECT k, COUNT(*) FROM t GROUP BY k WITH ROLLUP ¦ SELECT * FROM t, LATERAL (SELECT t.k AS y) AS o ¦ SELECT SLEEP(0), BENCHMARK(1, 1) ¦ SELECT DEFAULT(k) FROM t ¦
    SELECT id FROM t WHERE MATCH (ci) AGAINST ('emile' WITH QUERY EXPANSION) ¦ ALTER TABLE t ADD CHECK (k > 5) NOT ENFORCED ¦ DELETE FROM m PARTITION (p0) ¦
    FLUSH TABLES m FOR EXPORT; UNLOCK TABLES ¦ LOCK INSTANCE FOR BACKUP; UNLOCK INSTANCE ¦ ALTER TABLE m ADD SPATIAL KEY (z) ¦ ALTER TABLE m ORDER BY n ¦
    ALTER TABLE m ADD FOREIGN KEY (n) REFERENCES total (k) {refusedReference} ¦ ALTER TABLE trail ENGINE = {refusedEngine}`),
  refusedReference: alternatives('MATCH FULL ¦ ON DELETE SET DEFAULT'),
  refusedEngine: alternatives('ARCHIVE ¦ CSV ¦ MEMORY ¦ HEAP'),

  begin: alternatives(`
    BEGIN ¦ BEGIN WORK ¦ START TRANSACTION ¦ START TRANSACTION READ WRITE ¦ START TRANSACTION WITH CONSISTENT SNAPSHOT, READ WRITE ¦
    SET TRANSACTION ISOLATION LEVEL {isolation} ¶ BEGIN`),
  isolation: alternatives('READ UNCOMMITTED ¦ READ COMMITTED ¦ REPEATABLE READ ¦ SERIALIZABLE'),
  end: alternatives('COMMIT ¦ ROLLBACK ¦ ROLLBACK WORK ¦ COMMIT AND NO CHAIN NO RELEASE'),
  transaction: alternatives(`
    {begin} ¶ {write} ¶ {write} ¶ {end} ¦ {begin} ¶ {write} ¶ {query} ¶ {end} ¦ {begin} ¶ {write} ¶ {change} ¶ ROLLBACK ¦ BEGIN ¶ {write} ¶ {rareChange} ¶ ROLLBACK ¦
    {begin} ¶ {write} ¶ SAVEPOINT a ¶ {write} ¶ ROLLBACK TO SAVEPOINT a ¶ {write} ¶ RELEASE SAVEPOINT a ¶ {end} ¦
    BEGIN ¶ {write} ¶ COMMIT AND CHAIN ¶ {write} ¶ BEGIN ¶ {write} ¶ ROLLBACK ¦ SET autocommit = 0 ¶ {write} ¶ {end} ¶ {write} ¶ SET autocommit = 1 ¦
    {begin} ¶ SET TRANSACTION READ ONLY ¶ {write} ¶ {end} ¦ START TRANSACTION READ ONLY ¶ {query} ¶ {write} ¶ COMMIT ¦ LOCK TABLES t READ LOCAL; SELECT id FROM t; UNLOCK TABLES ¦
    BEGIN ¶ {write} ¶ LOCK TABLE m WRITE; {fillM}; UNLOCK TABLES ¶ ROLLBACK`),

  client: alternatives(`
    utf8mb4_0900_ai_ci ¦ utf8mb4_unicode_ci ¦ utf8mb4_general_ci ¦ utf8mb4_bin ¦ utf8_general_ci ¦ latin1_swedish_ci ¦ latin1_swedish_ci ¦ latin2_general_ci ¦
    cp1250_general_ci ¦ cp1251_general_ci ¦ cp1257_general_ci ¦ cp866_general_ci ¦ koi8r_general_ci`),
  counted: alternatives('matched ¦ changed'),
  mode: alternatives(`
    DEFAULT ¦ '' ¦ 'TRADITIONAL' ¦ 'ANSI,STRICT_ALL_TABLES' ¦ 'STRICT_TRANS_TABLES,NO_AUTO_VALUE_ON_ZERO' ¦ 'TRADITIONAL,NO_BACKSLASH_ESCAPES' ¦
    'TRADITIONAL,NO_UNSIGNED_SUBTRACTION'`),
  connect: alternatives(`
    -- connect with {client}, counting {counted} rows ¦ -- connect with {client}, counting {counted} rows ¦
    -- connect with utf8mb4_general_ci, counting {counted} rows ¶ {names}`),
  names: alternatives(`
    SET NAMES utf8mb4 COLLATE {caselessCollation} ¦ SET NAMES utf8mb4 COLLATE utf8mb4_0900_bin ¦ SET CHARACTER SET utf8mb4 ¦ SET CHAR SET utf8mb4 ¦
    SET character_set_client = utf8mb4, character_set_connection = utf8mb4, collation_connection = utf8mb4_bin,
      character_set_results = latin1`),
  session: alternatives(`
    {connect} ¦ {connect} ¦ SET sql_mode = {mode} ¦ SET SESSION time_zone = '+05:30' ¦ SET LOCAL default_week_format = 3, group_concat_max_len = 5 ¦
    SET foreign_key_checks = 0 ¶ {write} ¶ SET foreign_key_checks = 1 ¦ SET sql_select_limit = 2 ¶ SELECT id FROM t ORDER BY id ¶ SET sql_select_limit = DEFAULT ¦
    SET sql_safe_updates = ON ¶ DELETE FROM trail ¶ SET sql_safe_updates = OFF ¦ SET last_insert_id = 2, identity = 3 ¦
    SET transaction_isolation = 'READ-COMMITTED', transaction_read_only = 0 ¶ USE acme ¦ DO 1 ¦ -- load the dump of {server}`),
  server: alternatives('mysql ¦ ours'),
};
