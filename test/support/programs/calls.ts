/** The functions and operators that the grammar of single statements lacks. */
import { alternatives, type Rules } from '../differential/grammar.ts';

export const callRules: Rules = {
  call: alternatives('{numberCall} ¦ {textCall} ¦ {textCall} ¦ {dateCall} ¦ {jsonCall}'),
  numberCall: alternatives(`
    MOD({exact}, {factor}) ¦ ({int} MOD 5) ¦ (t.n ^ 5) ¦ (t.n >> 1) ¦ (~t.n & 255) ¦ BIT_COUNT({int}) ¦ CEILING({decimal}) ¦ +{int} ¦ CAST(t.n AS UNSIGNED INTEGER) ¦
    CAST(t.k AS YEAR) ¦ CONVERT({exact}, SIGNED INT) ¦ CAST({exact} AS DEC(12,1)) ¦ ISNULL({value}) ¦ ({int} IS TRUE) ¦ ({int} IS FALSE) ¦ ({int} IS NOT FALSE) ¦
    ({int} IS UNKNOWN) ¦ ANY_VALUE({int}) ¦ INTERVAL({int}, 0, 7, 100) ¦ (ROW(t.k, t.i) = ROW(3, 7)) ¦ ({int} != SOME (SELECT t_id FROM u)) ¦ (!t.k && t.i)`),
  // The last digit of these depends on the library, so no text is made of them.
  realCall: alternatives(`
    EXP(t.k) ¦ LN({number}) ¦ LOG({number}) ¦ LOG(2, {number}) ¦ LOG2({number}) ¦ LOG10({number}) ¦ SIN(t.k) ¦ COS(t.k) ¦ TAN(t.k) ¦ COT(t.q) ¦ ASIN(t.q) ¦ ACOS(t.q) ¦
    ATAN({number}) ¦ ATAN2(t.k, t.q) ¦ DEGREES({number}) ¦ RADIANS({number}) ¦ POWER(t.q, t.k) ¦ PI() * 1e0 ¦ CAST({exact} AS FLOAT) ¦ CAST({exact} AS REAL)`),
  textCall: alternatives(`
    UCASE({text}) ¦ LCASE({text}) ¦ SUBSTR({text} FROM 2 FOR 3) ¦ MID({text}, 2, 2) ¦ LTRIM({text}) ¦ RTRIM({text}) ¦ TRIM(BOTH 'a' FROM {text}) ¦
    TRIM(TRAILING 'le' FROM {text}) ¦ INSERT({text}, {small}, {count}, 'é') ¦ SPACE(t.k) ¦ QUOTE({text}) ¦ FORMAT({exact}, {count}) ¦ OCTET_LENGTH({text}) ¦
    CHARACTER_LENGTH({text}) ¦ BIT_LENGTH({text}) ¦ POSITION('P' IN {caseless}) ¦ ORD({text}) ¦ CHAR(65, 66 USING utf8mb4) ¦ HEX(UNHEX({text})) ¦ CONV(t.n, 10, 3) ¦
    BIN(t.n) ¦ OCT(t.n) ¦ SHA({text}) ¦ SHA1({text}) ¦ SHA2({text}, 256) ¦ CRC32({text}) ¦ TO_BASE64({text}) ¦ HEX(FROM_BASE64('YWI=')) ¦ INET_ATON('10.0.1.2') ¦
    INET_NTOA(t.n) ¦ IS_UUID({text}) ¦ BIN_TO_UUID(UUID_TO_BIN(MD5(t.c), 1)) ¦ CHARSET(t.s) ¦ CHARSET(t.k) ¦ COLLATION(t.ci) ¦ (BINARY t.ci = 'emile') ¦
    (t.ci COLLATE utf8mb4_bin = 'emile') ¦ ({name} = 'émile') ¦ HEX(CAST({text} AS BINARY(6))) ¦ CAST({text} AS NCHAR(3)) ¦ CONVERT({text} USING utf8mb4) ¦
    CAST({text} AS CHAR CHARACTER SET latin1) ¦ (t.s LIKE 'a|%%' ESCAPE '|') ¦ ({caseless} RLIKE '^e') ¦ REGEXP_LIKE({text}, 'A', 'i') ¦ REGEXP_SUBSTR({text}, '[a-z]+') ¦
    REGEXP_REPLACE({text}, 'p+', '-') ¦ DATABASE() ¦ SCHEMA()`),
  dateCall: alternatives(`
    YEAR({moment}) ¦ DAYOFMONTH({moment}) ¦ SECOND({datetime}) ¦ WEEK({moment}) ¦ WEEKOFYEAR({moment}) ¦ YEARWEEK({moment}) ¦ DAYNAME({moment}) ¦ MONTHNAME({moment}) ¦
    FROM_DAYS(739000 + t.k) ¦ MAKEDATE(2024, t.i) ¦ MAKETIME(t.k, 5, 9) ¦ ADDDATE({date}, t.k) ¦ SUBDATE({moment}, INTERVAL 1 {unit}) ¦ SUBTIME({datetime}, {time}) ¦
    TIMESTAMPADD({unit}, t.k, {moment}) ¦ PERIOD_DIFF(202401, 202311) ¦ TIME_FORMAT({time}, '%H.%i') ¦ STR_TO_DATE('31.01.2024', '%d.%m.%Y') ¦ UNIX_TIMESTAMP(t.dt) ¦
    FROM_UNIXTIME(t.n) ¦ CONVERT_TZ({datetime}, '+00:00', '+05:30') ¦ CAST({datetime} AS TIME)`),
  jsonCall: alternatives(`
    JSON_UNQUOTE({json}) ¦ JSON_QUOTE({text}) ¦ JSON_INSERT({json}, '$.n', {member}) ¦ JSON_REPLACE({json}, '$.a', {member}) ¦ JSON_ARRAY_APPEND({json}, '$', {member}) ¦
    JSON_MERGE_PATCH({json}, '{"a": null, "n": 1}') ¦ JSON_TYPE(t.j->'$.a') ¦ JSON_VALID({text}) ¦ JSON_DEPTH({json}) ¦ JSON_CONTAINS({json}, '1') ¦
    JSON_CONTAINS_PATH({json}, 'one', {path}) ¦ JSON_OVERLAPS({json}, '[1, 9]') ¦ ({small} MEMBER OF (t.j->'$.l'))`),
  statistic: alternatives(`
    BIT_AND(t.k & 7) ¦ BIT_OR(t.n) ¦ BIT_XOR(t.n) ¦ VARIANCE(t.k) ¦ VAR_POP(t.p) ¦ VAR_SAMP(t.k) ¦ STD(t.k) ¦ STDDEV(t.f) ¦ STDDEV_POP(t.i) ¦ STDDEV_SAMP(t.k) ¦
    JSON_OBJECTAGG(t.id, t.s) ¦ JSON_LENGTH(JSON_ARRAYAGG(t.i)) ¦ SUM(DISTINCT t.k) ¦ GROUP_CONCAT(DISTINCT t.k ORDER BY t.k DESC)`),
  ranked: alternatives(`
    DENSE_RANK() OVER (ORDER BY {sorted}) ¦ PERCENT_RANK() OVER (ORDER BY t.k) ¦ CUME_DIST() OVER (ORDER BY t.k) ¦ NTILE(2) OVER byId ¦ LEAD({key}, 2) OVER byId ¦
    FIRST_VALUE({key}) OVER byId ¦ LAST_VALUE({key}) OVER (byId ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) ¦ NTH_VALUE({key}, 2) OVER byId ¦
    SUM(t.p) OVER (ORDER BY t.k RANGE 2 PRECEDING) ¦ JSON_ARRAYAGG(t.k) OVER byId`),
};
