/** Generates single statements from a seed. Every expression has a known type. */
import { SimRandom } from '../sim/random.ts';
import { alternatives, expand, type Grammar, type Rules } from './grammar.ts';

export const setup: readonly string[] = [
  'DROP TABLE IF EXISTS t, u',
  `CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, i INT, k SMALLINT NOT NULL, b BIGINT, n INT UNSIGNED, p DECIMAL(8,2),
    q DECIMAL(7,4) NOT NULL, f DOUBLE, s VARCHAR(12) COLLATE utf8mb4_0900_bin, c CHAR(4) COLLATE utf8mb4_0900_bin NOT NULL,
    ci VARCHAR(12) COLLATE utf8mb4_0900_ai_ci, x TEXT,
    e ENUM('low', 'mid', 'high'), d DATE, dt DATETIME, df DATETIME(3), tm TIME, j JSON, KEY (k), KEY (s), KEY (ci)) COLLATE utf8mb4_0900_bin`,
  `INSERT INTO t VALUES
    (1, 7, 3, 4000000000, 5, 19.99, 0.0725, 2.5, 'apple', 'ab', 'Émile', 'one two', 'high', '2024-01-31', '2024-01-31 10:05:09',
      '2024-01-31 10:05:09.120', '10:05:09', '{"a": 1, "s": "x", "l": [1, 2], "o": {"k": true}, "z": null}'),
    (2, -12, 0, -5, 0, -0.50, 1.5000, -0.125, '12 monkeys', 'x', 'emile', '', 'low', '2023-12-31', '2024-02-29 00:00:00',
      '2023-06-01 23:59:59.999', '100:00:01', '{"a": 2.5, "s": "10", "l": []}'),
    (3, NULL, 3, NULL, NULL, NULL, -12.3456, NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
    (4, 0, -2, 12, 12, 1000.00, 100.0000, 1000, 'naïve café', '7', 'Zoë', 'a,b,c', 'mid', '2024-02-29', '2024-02-29 00:00:00',
      '2024-02-29 00:00:00.000', '-01:30:00', '{"a": "1", "s": "y", "l": [3, "b", null], "o": {"k": false}}'),
    (5, 7, 10, 255, 3, 0.10, 0.3333, 0.1, ' 3.5', 'ab', 'apple', '2024-01-31', 'low', '1999-07-04', '2000-01-01 23:59:59',
      '2024-01-31 10:05:09.000', '00:00:00', '[10, 9, {"a": 1}]')`,
  'CREATE TABLE u (id INT PRIMARY KEY, t_id INT, v DECIMAL(6,1), w VARCHAR(8) NOT NULL, at DATE, UNIQUE KEY (w)) COLLATE utf8mb4_0900_bin',
  `INSERT INTO u VALUES (1, 1, 2.5, 'apple', '2024-01-31'), (2, 1, NULL, 'pear', NULL), (3, 2, -7.0, '7', '2020-05-05'), (4, NULL, 7.0, 'x', '2024-03-01')`,
];

const leaves: Rules = {
  int: alternatives('t.i ¦ t.k ¦ t.b ¦ t.id ¦ 0 ¦ 1 ¦ 2 ¦ 7 ¦ -3 ¦ 12 ¦ 100'),
  decimal: alternatives('t.p ¦ t.q ¦ t.p ¦ 0.5 ¦ 2.50 ¦ -1.25 ¦ 19.99 ¦ 0.1'),
  double: alternatives('t.f ¦ t.f ¦ 2.5e0 ¦ 1e2'),
  text: alternatives("t.s ¦ t.c ¦ t.s ¦ 'apple' ¦ 'ab' ¦ '' ¦ 'é' ¦ '7' ¦ 'a b'"),
  caseless: alternatives('t.ci'),
  date: alternatives("t.d ¦ t.d ¦ DATE '2024-01-31'"),
  datetime: alternatives("t.dt ¦ t.df ¦ TIMESTAMP '2024-02-29 00:00:00'"),
  time: alternatives("t.tm ¦ t.tm ¦ TIME '10:05:09'"),
  json: alternatives("t.j ¦ t.j->'$.a' ¦ t.j->'$.s' ¦ t.j->'$.l' ¦ t.j->'$.z' ¦ t.j->'$.o.k' ¦ t.j->'$[1]'"),
  condition: alternatives("t.i IS NULL ¦ t.k > 0 ¦ t.e = 'low' ¦ t.id < 4 ¦ TRUE"),
};

const forms: Rules = {
  int: alternatives(`
    ({int} + {int}) ¦ ({int} - {int}) ¦ ({int} * {small}) ¦ {int} DIV {int} ¦ ({int} % {int}) ¦ -(t.i + {small}) ¦ ABS({int}) ¦ SIGN({number}) ¦
    (t.n + {count}) ¦ FLOOR({decimal}) ¦ CEIL({decimal}) ¦ ROUND({int}, -1) ¦ CAST({number} AS SIGNED) ¦ CAST({text} AS SIGNED) ¦
    ({decimal} DIV {decimal}) ¦ (t.n & {count}) ¦ (t.id << 2 | 1) ¦ LENGTH({text}) ¦ CHAR_LENGTH({text}) ¦ LOCATE({text}, {text}) ¦
    INSTR({text}, 'a') ¦ ASCII({text}) ¦ STRCMP({text}, {text}) ¦ FIELD({text}, 'ab', 'apple') ¦ FIND_IN_SET('b', t.x) ¦ MONTH({moment}) ¦
    DAY({moment}) ¦ QUARTER({moment}) ¦ DAYOFWEEK({moment}) ¦ WEEKDAY({moment}) ¦ DAYOFYEAR({moment}) ¦ WEEK({moment}, 3) ¦ HOUR({datetime}) ¦
    MINUTE({time}) ¦ HOUR({time}) ¦ MICROSECOND({datetime}) ¦ EXTRACT(YEAR_MONTH FROM {moment}) ¦ DATEDIFF({moment}, {moment}) ¦
    TIMESTAMPDIFF({unit}, {moment}, {moment}) ¦ TO_DAYS({moment}) ¦ TIME_TO_SEC(t.tm) ¦ (t.d + 0) ¦ JSON_LENGTH({json}) ¦ ({condition}) ¦
    COALESCE({int}, {int}) ¦ IF({condition}, {int}, {int}) ¦ NULLIF({int}, {int}) ¦ GREATEST({int}, {int}) ¦
    CASE {int} WHEN {int} THEN {int} ELSE {int} END ¦ (SELECT COUNT(*) FROM u WHERE u.t_id = t.id) ¦ (SELECT MAX(u.id) FROM u WHERE u.v > {number})`),
  decimal: alternatives(`
    ({decimal} + {exact}) ¦ ({exact} - {decimal}) ¦ ({decimal} * {factor}) ¦ ({exact} / {factor}) ¦ ({decimal} % {factor}) ¦ -({decimal}) ¦
    ABS({decimal}) ¦ ROUND({decimal}, {count}) ¦ ROUND({decimal}) ¦ TRUNCATE({decimal}, 1) ¦ CAST({number} AS DECIMAL(14,3)) ¦
    IFNULL({decimal}, {exact}) ¦ LEAST({decimal}, {exact}) ¦ CASE WHEN {condition} THEN {decimal} ELSE {exact} END ¦
    (SELECT SUM(u.v) FROM u WHERE u.t_id = t.id)`),
  double: alternatives(`
    ({double} + {number}) ¦ ({double} * {factor}) ¦ ({number} / {double}) ¦ ({text} + {int}) ¦ ABS({double}) ¦ FLOOR({double}) ¦ ROUND({double}) ¦
    SQRT({number}) ¦ POW({factor}, 2) ¦ (t.e + 0) ¦ (t.j->'$.a' * 2) ¦ COALESCE({double}, {number}) ¦ CAST({exact} AS DOUBLE)`),
  text: alternatives(`
    CONCAT({text}, {shown}) ¦ CONCAT_WS('-', {text}, {shown}) ¦ UPPER({text}) ¦ LOWER({text}) ¦ LEFT({text}, {small}) ¦ RIGHT({text}, {small}) ¦
    SUBSTRING({text}, {small}) ¦ SUBSTRING({text}, {small}, {small}) ¦ SUBSTRING_INDEX({text}, ' ', {small}) ¦ TRIM({text}) ¦
    TRIM(LEADING 'a' FROM {text}) ¦ REPLACE({text}, 'pp', 'é') ¦ REVERSE({text}) ¦ LPAD({text}, {count}, '*-') ¦ RPAD({shown}, 6, {text}) ¦
    REPEAT({text}, {count}) ¦ HEX({text}) ¦ MD5({text}) ¦ CAST({shown} AS CHAR) ¦ DATE_FORMAT({moment}, '%Y/%m/%d %H') ¦ DATE_FORMAT({moment}, '%e %b %y') ¦
    COALESCE({text}, {shown}) ¦ IF({condition}, {text}, {text}) ¦ NULLIF({text}, {text}) ¦ GREATEST({text}, {text}) ¦ ELT({small}, {text}, {text}) ¦
    CASE WHEN {condition} THEN {text} END ¦ (SELECT MIN(u.w) FROM u WHERE u.t_id = t.id)`),
  caseless: alternatives(
    "UPPER({caseless}) ¦ CONCAT({caseless}, '') ¦ COALESCE({caseless}, 'APPLE') ¦ LEFT({caseless}, 3)",
  ),
  date: alternatives(`
    DATE({moment}) ¦ ({date} + INTERVAL {small} {dayUnit}) ¦ DATE_SUB({date}, INTERVAL t.k {dayUnit}) ¦ LAST_DAY({moment}) ¦
    (INTERVAL 1 DAY + {date}) ¦ COALESCE({date}, {date}) ¦ LEAST({date}, {date}) ¦ CAST({datetime} AS DATE)`),
  datetime: alternatives(`
    ({moment} + INTERVAL {small} HOUR) ¦ ({datetime} - INTERVAL {small} {unit}) ¦ DATE_ADD({datetime}, INTERVAL '1:30' HOUR_MINUTE) ¦
    ({datetime} + INTERVAL 1500 MICROSECOND) ¦ ({datetime} + INTERVAL 1.5 SECOND) ¦ CAST({moment} AS DATETIME) ¦ ADDTIME({datetime}, {time}) ¦
    TIMESTAMP({date}) ¦ COALESCE({datetime}, {moment}) ¦ GREATEST({datetime}, {moment}) ¦ IF({condition}, {datetime}, {date})`),
  time: alternatives(
    'TIME({datetime}) ¦ TIMEDIFF({time}, {time}) ¦ SEC_TO_TIME(t.i * 100) ¦ ({time} + INTERVAL {small} MINUTE) ¦ LEAST({time}, {time})',
  ),
  json: alternatives(`
    JSON_EXTRACT({json}, {path}) ¦ JSON_ARRAY({member}, {member}) ¦ JSON_OBJECT('k', {member}, 'a', {member}) ¦ JSON_SET({json}, '$.a', {member}) ¦
    JSON_REMOVE({json}, '$.s') ¦ JSON_KEYS({json}) ¦ CAST({int} AS JSON) ¦ CAST('{"k": true}' AS JSON) ¦ JSON_EXTRACT('null', '$') ¦ COALESCE({json}, {json})`),
  condition: alternatives(`
    {number} {compares} {number} ¦ {exact} {compares} {exact} ¦ {text} {compares} {text} ¦ {int} {compares} {numeral} ¦ {decimal} {compares} {numeral} ¦
    CONCAT({text}) {compares} {int} ¦ {caseless} {compares} {name} ¦ {moment} {compares} {moment} ¦ {moment} {compares} {dateText} ¦ {time} {compares} {time} ¦
    t.tm {compares} '9:00' ¦ {json} {compares} {json} ¦ {json} {compares} {scalar} ¦ t.j->>'$.s' {compares} {small} ¦ CAST(t.j->>'$.s' AS CHAR) {compares} {scalar} ¦ t.e {compares} 'mid' ¦ t.e {compares} 2 ¦
    {number} BETWEEN {number} AND {number} ¦ {moment} NOT BETWEEN {dateText} AND {dateText} ¦ {int} IN ({int}, {exact}, NULL) ¦ {text} NOT IN ({text}, {text}) ¦
    {caseless} IN ({name}, {name}) ¦ {exact} IN (SELECT v FROM u) ¦ {text} IN (SELECT w FROM u) ¦ {moment} IN (SELECT at FROM u) ¦
    {exact} {orders} ALL (SELECT v FROM u WHERE v IS NOT NULL) ¦ {int} {orders} ANY (SELECT t_id FROM u) ¦ EXISTS (SELECT 1 FROM u WHERE u.t_id = t.id AND u.v > {number}) ¦
    (t.k, t.id) {orders} ({small}, {small}) ¦ t.s LIKE {pattern} ¦ {caseless} LIKE {pattern} ¦ t.c NOT LIKE {pattern} ¦ t.s REGEXP '^[a-z]+$' ¦ {value} IS NULL ¦
    ({condition}) IS NOT TRUE ¦ NOT ({condition}) ¦ ({condition} AND {condition}) ¦ ({condition} OR {condition}) ¦ ({condition} XOR {condition})`),
};

const choices: Rules = {
  exact: alternatives('{int} ¦ {decimal}'),
  number: alternatives('{int} ¦ {decimal} ¦ {double}'),
  moment: alternatives('{date} ¦ {datetime}'),
  shown: alternatives('{text} ¦ {int} ¦ t.p ¦ CAST({decimal} AS DECIMAL(14,3)) ¦ t.f ¦ {moment} ¦ t.e'),
  value: alternatives(
    '{int} ¦ {int} ¦ {decimal} ¦ {decimal} ¦ {double} ¦ {text} ¦ {text} ¦ {date} ¦ {datetime} ¦ {time} ¦ {json}',
  ),
  key: alternatives('{int} ¦ {decimal} ¦ {text} ¦ {moment} ¦ {time}'),
  member: alternatives('{int} ¦ {text} ¦ {json} ¦ t.f ¦ {date} ¦ NULL ¦ TRUE ¦ t.k > 0'),
  scalar: alternatives("1 ¦ 2.5 ¦ 'x' ¦ '10' ¦ 9"),
  small: alternatives('-2 ¦ -1 ¦ 0 ¦ 1 ¦ 2 ¦ 3'),
  count: alternatives('0 ¦ 1 ¦ 2 ¦ 3'),
  factor: alternatives('t.k ¦ t.p ¦ 3 ¦ 0.5 ¦ -1.25 ¦ 7'),
  numeral: alternatives("'7' ¦ '0.1' ¦ '-12' ¦ '19.990' ¦ '1e3'"),
  name: alternatives("'EMILE' ¦ 'zoe' ¦ 'Apple' ¦ 'f'"),
  dateText: alternatives(
    "'2024-01-31' ¦ '2024-2-29' ¦ '2024-01-31 10:05:09' ¦ '2024-01-31 10:05:09.12' ¦ '2000-01-01T00:00:00'",
  ),
  pattern: alternatives("'a%' ¦ '%e' ¦ '_b' ¦ '%mil_' ¦ '%' ¦ 'A%'"),
  path: alternatives("'$' ¦ '$.a' ¦ '$.l[0]' ¦ '$[0]' ¦ '$.l[*]' ¦ '$.k' ¦ '$[last]'"),
  compares: alternatives('= ¦ = ¦ <> ¦ < ¦ <= ¦ > ¦ >= ¦ <=>'),
  orders: alternatives('= ¦ <> ¦ < ¦ >='),
  unit: alternatives('SECOND ¦ MINUTE ¦ HOUR ¦ {dayUnit}'),
  dayUnit: alternatives('DAY ¦ WEEK ¦ MONTH ¦ QUARTER ¦ YEAR'),
  direction: alternatives('ASC ¦ DESC'),
  join: alternatives('JOIN ¦ LEFT JOIN ¦ RIGHT JOIN'),
  compound: alternatives('UNION ¦ UNION ALL ¦ EXCEPT ¦ INTERSECT'),
  aggregate: alternatives(`
    COUNT(*) ¦ COUNT({value}) ¦ COUNT(DISTINCT {key}) ¦ COUNT(DISTINCT {caseless}) ¦ SUM({exact}) ¦ SUM({condition}) ¦ AVG({exact}) ¦ SUM({double}) ¦
    MIN({key}) ¦ MAX({key}) ¦ GROUP_CONCAT({shown} ORDER BY t.id SEPARATOR '|')`),
  window: alternatives(`
    ROW_NUMBER() OVER (ORDER BY {sorted}, t.id) ¦ RANK() OVER (PARTITION BY t.k ORDER BY {sorted} {direction}) ¦ SUM({exact}) OVER (ORDER BY t.id) ¦
    LAG({key}) OVER (ORDER BY t.id) ¦ COUNT(*) OVER (PARTITION BY {caseless}) ¦ MAX({key}) OVER (ORDER BY t.id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW)`),
  // A query with ORDER BY has one right order.
  statement: alternatives(`
    SELECT {value} FROM t ¦ SELECT {value} FROM t ¦ SELECT {value} AS v FROM t ¦ SELECT {value} FROM t ¦ SELECT t.id, {condition} FROM t ¦
    SELECT t.id FROM t WHERE {condition} ¦ SELECT t.id FROM t WHERE {condition} ¦ SELECT * FROM t WHERE {condition} ¦
    SELECT t.id FROM t ORDER BY {sorted} {direction}, t.id LIMIT 4 ¦ SELECT {key} AS v, t.id FROM t ORDER BY v {direction}, 2 ¦
    SELECT DISTINCT {key} FROM t ¦ SELECT {aggregate} FROM t WHERE {condition} ¦ SELECT t.k, {aggregate} FROM t GROUP BY t.k ¦
    SELECT {key} AS g, COUNT(*) AS total FROM t GROUP BY g HAVING total >= {count} ¦ SELECT t.id, {window} FROM t ¦
    SELECT t.id, t.c, u.id, u.w, {value} FROM t {join} u ON u.t_id = t.id ¦ SELECT * FROM u {join} (SELECT t.id, {key} AS z FROM t) AS y USING (id) ¦
    SELECT {exact} FROM t {compound} SELECT v FROM u ¦ SELECT {shown} FROM t UNION ALL SELECT w FROM u ¦ SELECT {moment} FROM t {compound} SELECT at FROM u ¦
    WITH y AS (SELECT t.id, {exact} AS z FROM t) SELECT id, z * 2, CONCAT(z) FROM y WHERE z > '1' ¦
    UPDATE t SET i = {exact}, p = {factor} * i WHERE {condition} ¦ UPDATE t SET x = {shown}, df = {moment} WHERE t.id > 1 ¦ UPDATE t SET j = {json} ¦
    DELETE FROM t WHERE {condition} ¦ INSERT INTO u SELECT t.id + 10, {int}, {decimal}, CONCAT('n', t.id), {date} FROM t WHERE {condition} ¦
    UPDATE t JOIN u AS o ON o.id = t.id SET t.b = {int}, o.v = t.q WHERE {condition} ¦ DELETE t, o FROM t JOIN u AS o ON o.t_id = t.id WHERE {condition}`),
  // The fast path may take these, so they compare every type of column with every kind of value.
  short: alternatives(`
    SELECT id FROM t WHERE {tests} ¦ SELECT * FROM t WHERE {tests} ¦ SELECT ID, {column} FROM t WHERE {tests} ¦ SELECT DISTINCT {ordered} FROM t WHERE {tests} ¦
    SELECT id FROM t WHERE {tests} ORDER BY {ordered} {direction}, id LIMIT 3 ¦ DELETE FROM t WHERE {tests} ¦ DELETE FROM t WHERE {tests} ¦
    UPDATE t SET {assignment} WHERE {tests} ¦ UPDATE t SET {assignment} WHERE {tests} ¦ INSERT INTO u VALUES (9, {given}, {given}, {given}, {dateText})`),
  assignment: alternatives(
    'k = k + 1 ¦ n = n - 4 ¦ p = p + 1 ¦ s = s + 1 ¦ i = {given} ¦ x = {given} ¦ p = {given} ¦ e = {whole} ¦ dt = {dateText}',
  ),
  tests: alternatives(
    '{test} ¦ {test} ¦ {test} ¦ {test} AND {test} ¦ {test} OR {test} ¦ id > 1 AND ({test} OR {test}) ¦ NOT {test}',
  ),
  test: alternatives(`
    {column} {compares} {given} ¦ {column} {compares} {given} ¦ {column} = {given} ¦ {given} {compares} {column} ¦ {column} {compares} {column} ¦
    {column} BETWEEN {given} AND {given} ¦ {column} NOT BETWEEN {whole} AND {whole} ¦ {column} IN ({given}, {given}) ¦ {column} NOT IN ({given}, {given}) ¦
    {column} IS NULL ¦ {column} ¦ CASE {column} WHEN {given} THEN 1 WHEN {given} THEN 0 END ¦ {dateColumn} {compares} {dateText} ¦ {dateColumn} {compares} 20240229 ¦
    tm {compares} {clock} ¦ j {compares} {scalar} ¦ CASE {json} WHEN 'null' THEN 1 WHEN {scalar} THEN 1 END`),
  column: alternatives('id ¦ i ¦ k ¦ b ¦ n ¦ p ¦ f ¦ s ¦ s ¦ c ¦ ci ¦ x ¦ e'),
  dateColumn: alternatives('d ¦ dt ¦ df'),
  ordered: alternatives('i ¦ p ¦ s ¦ c ¦ e ¦ tm ¦ {dateColumn}'),
  whole: alternatives('0 ¦ 1 ¦ 2 ¦ 3 ¦ 7 ¦ 12 ¦ -12 ¦ 2024'),
  given: alternatives(
    "{whole} ¦ {whole} ¦ {whole} ¦ {numeral} ¦ {name} ¦ 3.5 ¦ 1.2e1 ¦ '' ¦ '12 monkeys' ¦ 'ab' ¦ 'low' ¦ '03' ¦ NULL",
  ),
  clock: alternatives("0 ¦ 100509 ¦ '10:05:09' ¦ '9:00'"),
  sorted: alternatives("CONCAT({text}) ¦ ({exact} + 0) ¦ {moment} ¦ {time} ¦ {caseless} ¦ t.e ¦ t.j->'$.a'"),
};

export const statementGrammar: Grammar = { leaves, forms, choices };

export const isShortSeed = (seed: number): boolean => seed % 2 === 1;

export function statementOf(seed: number): string {
  const isShort = isShortSeed(seed);
  const random = new SimRandom(seed);
  const [start, depth] = isShort ? ['{short}', 0] : ['{statement}', random.between(1, 3)];
  return expand(statementGrammar, random, start, depth);
}
