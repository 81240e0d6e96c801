/**
 * The grammar of a program's tables, views and triggers, and of their changes. `t` and `u` have the columns that
 * the grammar of single statements reads. `m` has a column of any type, and triggers write to it, to `trail`
 * and to `total`.
 */
import { alternatives, type Rules } from '../differential/grammar.ts';

/** Each is one step or several, in an order that the program chooses. */
export const tables: readonly string[] = [
  `CREATE TABLE t (id {idType} NOT NULL AUTO_INCREMENT, i {intType}, k SMALLINT NOT NULL DEFAULT 1, b BIGINT, n INT UNSIGNED, p {priceType},
    q DECIMAL(7,4) NOT NULL DEFAULT 0.5, f DOUBLE, s VARCHAR(12) COLLATE {bytewise}, c CHAR(4) COLLATE {bytewise} NOT NULL DEFAULT '',
    ci VARCHAR(12) COLLATE {caselessCollation}, x TEXT COLLATE {bytewise}, e ENUM('low', 'mid', 'high') COLLATE {bytewise}, d DATE, dt {momentType},
    df DATETIME(3), tm TIME, j JSON, {extraOfT}, {keyOfT}, PRIMARY KEY (id)) {tableOption} ¶ {maybeTriggerOnT} ¶ {maybeTriggerOnT}`,
  `SET foreign_key_checks = 0 ¶
    CREATE TABLE u (id INT {maybeGenerated}, t_id {idType}, v DECIMAL(6,1), w VARCHAR(8) COLLATE {bytewise} NOT NULL, at DATE, {relation}, UNIQUE KEY (w),
    PRIMARY KEY (id)) ¶ SET foreign_key_checks = 1 ¶ {maybeTriggerOnU}`,
  'CREATE TABLE m (id {generatedId}, code VARCHAR(8) {collated} UNIQUE, z {ownType}, n INT DEFAULT 0) {tableOption}',
  'CREATE TABLE trail (what VARCHAR(9), n BIGINT, amount DECIMAL(14,3), said VARCHAR(200), seen DATETIME(3))',
  'CREATE TABLE total (k INT NOT NULL, n INT NOT NULL DEFAULT 0, amount DECIMAL(12,2) DEFAULT 0, PRIMARY KEY (k))',
];

/** A program chooses one of these. With a cascade, the count of a DELETE of both tables depends on the plan. */
export const relations: readonly Rules[] = [
  { relation: ['KEY (t_id)'], deletedTables: ['t, u', 't.*, u.*', 'u'] },
  {
    relation: [
      'CONSTRAINT owner FOREIGN KEY (t_id) REFERENCES t (id) ON DELETE {action} ON UPDATE {action}',
      'CONSTRAINT owner FOREIGN KEY (t_id) REFERENCES t (id) ON DELETE CASCADE',
      'CONSTRAINT owner FOREIGN KEY (t_id) REFERENCES t (id)',
    ],
    deletedTables: ['t', 'u'],
  },
];

const trigger = (table: string, name: string, moment: string, body: string): string =>
  `DROP TRIGGER IF EXISTS ${name} ¶ CREATE {definer} TRIGGER ${name} ${moment} ON ${table} FOR EACH ROW ${body}`;

export const definitionRules: Rules = {
  intType: alternatives('INT ¦ MEDIUMINT ¦ BIGINT ¦ INT DEFAULT 7 ¦ INT CHECK (i <> 12)'),
  priceType: alternatives('DECIMAL(8,2) ¦ DECIMAL(10,3) ¦ DECIMAL(8,2) DEFAULT 1.5'),
  momentType: alternatives('DATETIME ¦ TIMESTAMP NULL'),
  maybeGenerated: alternatives('NOT NULL ¦ AUTO_INCREMENT'),
  generatedId: alternatives('SERIAL ¦ INT AUTO_INCREMENT KEY ¦ INT UNSIGNED AUTO_INCREMENT PRIMARY KEY'),
  action: alternatives('CASCADE ¦ CASCADE ¦ SET NULL ¦ SET NULL ¦ RESTRICT ¦ NO ACTION'),
  stored: alternatives('STORED ¦ VIRTUAL ¦'),
  // A query may group by `g`, so that is no clock.
  extraOfT: alternatives(`
    g INT ¦ g DECIMAL(14,2) AS (p * k) {stored} ¦ g BIGINT GENERATED ALWAYS AS (i + k) {stored} ¦ g VARCHAR(30) AS (CONCAT(ci, '-', k)) {stored} ¦
    stamp {momentType} DEFAULT '2001-06-01' ON UPDATE CURRENT_TIMESTAMP ¦ stamp DATETIME ON UPDATE NOW() ¦ CONSTRAINT small CHECK (k < 11) ENFORCED`),
  keyOfT: alternatives(`
    KEY (k) ¦ KEY (s) ¦ INDEX (ci) ¦ KEY (ci(2), k DESC) ¦ KEY USING BTREE (p ASC) VISIBLE ¦ KEY (dt) USING HASH COMMENT 'c' ¦ KEY (e, d) ¦ KEY (tm) ¦
    KEY (x(3)) ¦ KEY ((i + k))`),
  tableOption: alternatives(`
    ¦ ¦ ENGINE = InnoDB ¦ AUTO_INCREMENT = 3 ¦ DEFAULT CHARSET = utf8mb4 COLLATE = {caselessCollation} ¦ COLLATE utf8mb4_bin ¦ COMMENT 'ü' ¦
    ROW_FORMAT = DYNAMIC ENCRYPTION = 'N'`),
  definer: alternatives('¦ ¦ ¦ DEFINER = CURRENT_USER'),

  // MySQL does not define the order of the rows of an UPDATE or a DELETE, so it must not matter to their triggers.
  noted: alternatives(`
    INSERT INTO trail (what, n) VALUES ('n', {int}) ¦ INSERT INTO trail (what, amount) VALUES ('amount', {exact}) ¦
    INSERT INTO trail SET what = 'said', said = {shown} ¦ INSERT INTO trail (what, said) VALUES ('call', {call}) ¦
    INSERT INTO trail (what, seen) VALUES ('seen', {moment}) ¦ UPDATE total SET n = n + 1, amount = amount + IFNULL(t.p, 0) WHERE total.k = t.k ¦
    INSERT INTO total VALUES (t.k, 1, t.p) ON DUPLICATE KEY UPDATE n = n + 1, amount = amount + VALUES(amount) ¦
    BEGIN INSERT IGNORE INTO total (k) VALUES (t.k); UPDATE total SET n = n + 1 WHERE total.k = t.k; END`),
  body: alternatives(`
    {noted} ¦ {noted} ¦ BEGIN {noted}; INSERT INTO trail (what) VALUES ('last'); END ¦ IF {condition} THEN {noted}; END IF ¦
    IF {condition} THEN {noted}; ELSEIF {condition} THEN INSERT INTO trail (what) VALUES ('second'); ELSE INSERT INTO trail (what) VALUES ('third'); END IF ¦
    IF t.k = 10 THEN SIGNAL SQLSTATE VALUE '45000' SET MESSAGE_TEXT = 'no'; END IF`),
  inOrder: alternatives(`
    INSERT INTO m (n) VALUES (NEW.k) ¦ INSERT INTO m (n) SELECT COUNT(*) FROM t ¦ REPLACE INTO total VALUES (NEW.k, NEW.k, NEW.p) ¦
    INSERT INTO total (k) VALUES (NEW.k) ¦ DELETE FROM total WHERE k = NEW.k`),
  assigning: alternatives(`
    SET NEW.b = {int} ¦ SET NEW.p = {exact} ¦ SET NEW.x = {shown} ¦ SET NEW.ci = UPPER(t.ci), NEW.dt = {moment} ¦ SET NEW.j = {json} ¦
    IF {condition} THEN SET NEW.i = t.k; END IF ¦ SET NEW.e = 'MID'`),
  triggerOnT: [
    trigger('t', 'bi', 'BEFORE INSERT', 'NEW«{assigning}»'),
    trigger('t', 'bi', 'BEFORE INSERT', 'NEW«{body}»'),
    trigger('t', 'bi', 'BEFORE INSERT', '{inOrder}'),
    trigger('t', 'bi', 'BEFORE INSERT', 'SET NEW.i = (SELECT MAX(total.n) FROM total)'),
    trigger('t', 'ai', 'AFTER INSERT', 'NEW«{body}»'),
    trigger('t', 'ai', 'AFTER INSERT', '{inOrder}'),
    trigger('t', 'bu', 'BEFORE UPDATE', 'NEW«{assigning}»'),
    trigger('t', 'bu', 'BEFORE UPDATE', 'SET NEW.i = OLD.i'),
    trigger('t', 'bu', 'BEFORE UPDATE', 'OLD«{body}»'),
    trigger('t', 'au', 'AFTER UPDATE', 'NEW«{body}»'),
    trigger('t', 'bd', 'BEFORE DELETE', 'OLD«{body}»'),
    trigger('t', 'ad', 'AFTER DELETE', 'OLD«{body}»'),
  ],
  triggerOnU: [
    trigger('u', 'ubi', 'BEFORE INSERT', 'SET NEW.v = NEW.v * 1.15'),
    trigger('u', 'uai', 'AFTER INSERT', 'UPDATE t SET p = p + NEW.v WHERE id = NEW.t_id'),
    trigger('u', 'uau', 'AFTER UPDATE', 'INSERT INTO trail (n, amount) VALUES (OLD.id, NEW.v - OLD.v)'),
    trigger('u', 'uad', 'AFTER DELETE', 'INSERT INTO trail (n, said) VALUES (OLD.id, OLD.w)'),
  ],
  maybeTriggerOnT: alternatives('{triggerOnT} ¦ {triggerOnT} ¦'),
  maybeTriggerOnU: alternatives('{triggerOnU} ¦'),

  viewOption: alternatives('¦ ¦ ALGORITHM = MERGE ¦ ALGORITHM = TEMPTABLE ¦ SQL SECURITY INVOKER'),
  view: alternatives(`
    CREATE OR REPLACE {viewOption} VIEW shown AS {viewQuery} ¶ SELECT * FROM shown ¦
    CREATE OR REPLACE VIEW shown (id, y) AS SELECT t.id, {value} FROM t WHERE {condition} WITH CHECK OPTION ¶ SELECT * FROM shown`),
  viewQuery: alternatives(`
    SELECT t.id, {value} AS y FROM t ¦ SELECT t.id, {call} AS y FROM t ¦ SELECT t.id, t.ci AS y FROM t WHERE {condition} ¦ SELECT id, z AS y FROM m ¦
    SELECT t.k AS id, {aggregate} AS y FROM t GROUP BY t.k ¦ SELECT u.id, t.p * u.v AS y FROM u LEFT JOIN t ON t.id = u.t_id`),

  position: alternatives('¦ ¦ FIRST ¦ AFTER id'),
  changeOfM: alternatives(`
    MODIFY z {ownType} ¦ MODIFY COLUMN z {ownType} {position} ¦ MODIFY z {anyType} ¦ MODIFY z {anyType} ¦ MODIFY z {rareType} ¦ MODIFY z {ownType} NOT NULL ¦
    CHANGE z z {ownType} DEFAULT {ownDefault} ¦ ALTER z SET DEFAULT {ownDefault} ¦ ALTER COLUMN n DROP DEFAULT ¦
    ADD y {ownType} DEFAULT {ownDefault} {position} ¦ ADD COLUMN y {anyType} NOT NULL ¦ ADD (y {ownType} COMMENT 'c') ¦ DROP y ¦ DROP z, ADD z {ownType} ¦
    ADD UNIQUE KEY own (z{keyLength}) ¦ ADD INDEX own (z{keyLength}) ¦ DROP KEY own ¦ DROP INDEX code ¦ RENAME INDEX own TO other ¦ AUTO_INCREMENT = {whole} ¦
    CONVERT TO CHARACTER SET utf8mb4 COLLATE {caselessCollation} ¦ CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin ¦ COLLATE utf8mb4_bin ¦
    ENGINE = InnoDB ¦ FORCE ¦ DISABLE KEYS ¦ ENABLE KEYS ¦ ALGORITHM = COPY, LOCK = SHARED`),
  changeOfT: alternatives(`
    MODIFY p {priceType} {position} ¦ MODIFY i {intType} ¦ MODIFY dt {momentType} ¦ MODIFY ci VARCHAR(12) COLLATE {caselessCollation} ¦ ADD {keyOfT} ¦
    ADD CHECK («{condition}») ¦ ADD CONSTRAINT small CHECK (k < 11) ¦ DROP CHECK small ¦ DROP CONSTRAINT small ¦ DROP COLUMN g ¦ DROP stamp ¦ DROP y ¦
    ADD y BIGINT AS («{int}») {stored} ¦ ADD y DECIMAL(14,3) AS («{exact}») {stored} ¦ ADD y VARCHAR(200) AS («{shown}») {stored} ¦ ADD y INT DEFAULT 5 {position}`),
  change: alternatives(`
    ALTER TABLE m {changeOfM} ¦ ALTER TABLE m {changeOfM} ¶ {fillM} ¦ ALTER TABLE m {changeOfM} ¶ INSERT INTO m () VALUES () ¦ ALTER TABLE t {changeOfT} ¦
    ALTER TABLE t {changeOfT} ¦ {triggerOnT} ¦ {triggerOnU} ¦ {view} ¦ {view} ¦ {rareChange}`),
  rareChange: alternatives(`
    TRUNCATE TABLE m ¦ TRUNCATE u ¦ TRUNCATE t ¦ DELETE FROM m ¶ ALTER TABLE m AUTO_INCREMENT = 1 ¶ {fillM} ¦ DROP VIEW IF EXISTS shown ¦ DROP TABLE IF EXISTS twin CASCADE ¦
    CREATE TABLE IF NOT EXISTS twin LIKE m ¶ INSERT INTO twin (code, z) SELECT code, z FROM m ORDER BY id ¦
    DROP TABLES IF EXISTS twin ¶ CREATE TABLE twin AS {viewQuery} ¦ CREATE UNIQUE INDEX own ON m (n, code) ¦ DROP INDEX own ON m ¦
    DROP TABLE total ¶ CREATE TABLE total (k INT PRIMARY KEY, n BIGINT DEFAULT 0, amount {priceType}) ¦
    CREATE TABLE fresh LIKE trail ¶ RENAME TABLE trail TO stale, fresh TO trail ¶ DROP TABLE stale ¦ ALTER TABLE u RENAME TO moved ¶ ALTER TABLE moved RENAME AS u ¦
    ALTER TABLE m RENAME COLUMN z TO moved ¶ ALTER TABLE m CHANGE COLUMN moved z {ownType} ¦ ALTER TABLE total DROP PRIMARY KEY, ADD PRIMARY KEY (k DESC) ¦
    ALTER TABLE u DROP FOREIGN KEY owner ¶ ALTER TABLE u ADD {relation} ¦ ALTER TABLE trail MODIFY amount DECIMAL(12,1) ¦
    ALTER DATABASE COLLATE {caselessCollation} ¦ DROP PROCEDURE IF EXISTS absent ¦ DROP FUNCTION IF EXISTS absent ¦ DROP EVENT IF EXISTS absent ¦
    DROP TEMPORARY TABLE IF EXISTS m ¦ FLUSH TABLES ¦
    CREATE FULLTEXT INDEX words ON t (ci) ¶ SELECT id FROM t WHERE MATCH (ci) AGAINST ('emile' IN NATURAL LANGUAGE MODE) ¶
      SELECT id FROM t WHERE MATCH (ci) AGAINST ('app* -zoe' IN BOOLEAN MODE) ¶ DROP INDEX words ON t`),
};
