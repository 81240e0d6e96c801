/**
 * The MySQL dialect accepts no clause, option, hint or function that is never compared with MySQL. Each must
 * occur in a generated program, or in the list below with its reason.
 */
import { expect, test } from 'vitest';
// The operations import each other in a cycle, which only their table may enter.
import '../../src/sql/dialect/operations/table.ts';
import { lex } from '../../src/sql/dialect/lex/lexer.ts';
import { defaultMode } from '../../src/sql/dialect/lex/portable-text.ts';
import { effectiveVariables } from '../../src/sql/dialect/session/variables.ts';
import { drawnForms } from '../support/programs/generator.ts';
import { filesBelow, readSource } from './source-tree.ts';

/** Words and phrases between commas, by the reason why no program has them. */
const exempt: Readonly<Record<string, string>> = {
  'It only tunes the storage': `checksum, column_format, compression, key_block_size, stats_auto_recalc,
    stats_persistent, autoextend_size, avg_row_length, delay_key_write, max_rows, min_rows, pack_keys,
    stats_sample_pages, tablespace, storage, analyze, optimize, no_write_to_binlog`,
  'MySQL 8.4 lacks it': `aria, autoincrement, rowid, without, conflict, content, default values, deferrable initially deferred, deferred,
    create virtual table, do nothing, do update set, exclusive, filter, glob, immediate, indexed, indexed by,
    any_character, materialized, no_collation, not indexed, not materialized, nulls, nvl, on conflict, persistent,
    returning, scn_to_timestamp, sql_cache, sqlite_definition, sqlite_type, strict, temp, timestamp_to_scn,
    unindexed, vacuum, exclude, groups, last, others, ties, string, read_consistency,
    tx_isolation, tx_read_only`,
  'It is no keyword, or one inside the definition of a SQLite table in a dump': 'chars, utf8, fulltext key',
  'The manual lists its difference': 'myisam',
  'It is always refused': 'dumpfile, outfile, load_extension, load_file, replica, slave',
  'Its result is a clock, a random value or a fact about the server': `connection_id, curdate, current_date,
    current_time, current_timestamp, current_user, curtime, localtime, localtimestamp, session_user, sysdate, system_user, user, utc_date, utc_time,
    utc_timestamp, uuid, version`,
  'It concerns users, other sessions or waiting, and no data': `connection, global, password, persist, persist_only, role, none,
    innodb_lock_wait_timeout, interactive_timeout, wait_timeout`,
};

const dialect = 'src/sql/dialect';
/** SHOW and the statements about users change no data, and have tests of their own. */
const parsers = [
  ...filesBelow(`${dialect}/parse`),
  ...filesBelow(`${dialect}/schema`),
  ...['session-queries', 'set-statement', 'transactions'].map(name => `${dialect}/session/${name}.ts`),
  `${dialect}/operations/casts.ts`,
  'src/builtins/values/value-type.ts',
];

/** The ways in which a parser names a keyword. The first group of each has words. */
const wordPatterns = [
  /(?<=(?:\.(?:takeOne|expectOne|has|ahead|find)|valueOf)\([^()]*)'(\w+)'/g,
  /wordSet\(\s*[`']([^`']*)/g,
  /(?:word\([^()]*\)|\b(?:word|lower|second)) [!=]== '(\w+)'/g,
  /\/\^\(([a-z_|]+)\)\$\//g,
  // The rows of the tables of operators and types.
  /^ +\[\s*'([a-z][a-z\d ]*)',/gm,
  // The keys of the tables of calls with keywords, and of the synonyms of types.
  /(?<=Object\.entries\(\{(?:\n {4}.*)*\n {4})(\w+)[:(,]/g,
];

function keywordsIn(source: string): string[] {
  const phrases = [...source.matchAll(/\.(?:take|expect)\(((?:'\w+',?\s*)+)\)/g)];
  return [
    ...phrases.map(([, words]) => words.match(/\w+/g).join(' ')),
    ...wordPatterns.flatMap(pattern =>
      [...source.matchAll(pattern)].flatMap(([, words]) => words.match(/\w+/g)),
    ),
  ];
}

/** Functions are followed by their parenthesis. The parser makes up the other names that have a space. */
async function operationNames(): Promise<string[]> {
  const modules = await Promise.all(filesBelow(`${dialect}/operations`).map(path => import(`../../${path}`)));
  const names = modules
    .flatMap(module => Object.values(module))
    .flatMap(table => Object.keys(table).filter(name => table[name]?.print !== undefined));
  return names
    .filter(name => !/^(?!is ).* |^negate$|^__obs_/.test(name))
    .map(name =>
      /^(?!(and|x?or|between|binary|collate|div|like|regexp)$)\w+$/.test(name) ? `${name} (` : name,
    );
}

const withoutParenthesis = (name: string): string => name.replace(/ \($/, '');

const accepted = new Set([
  ...parsers.flatMap(path => keywordsIn(readSource(path))),
  ...(await operationNames()),
  ...[...effectiveVariables].filter(name => !name.startsWith('ob_')),
  // Any other hint is a comment.
  ...[...readSource(`${dialect}/lex/statement-text.ts`).matchAll(/\/\\b(\w+)\\s.*\.test\(hints\)/g)].map(
    ([, name]) => name,
  ),
]);

/** The tokens of the grammar. A hint counts as part of its statement. */
const drawn = drawnForms
  .map(form => lex(form.replaceAll(/\/\*\+|\*\/|\{\w+\}|[^ -~]/g, ' '), defaultMode).tokens)
  .map(tokens => tokens.map(({ kind, lower, text }) => (kind === 'symbol' ? text : lower)).join(' '))
  .map(text => ` ${text} `)
  .join(';');

const undrawn = new Set([...accepted].filter(name => !drawn.includes(` ${name} `)).map(withoutParenthesis));
const listed = new Set(Object.values(exempt).flatMap(names => names.split(/,\s*/)));

test('each way of naming a keyword is recognised', () => {
  const samples = [
    'on duplicate key update',
    'zerofill',
    'sql_no_cache',
    'lateral',
    'quick',
    'rlike',
    'adddate',
  ];
  const others = ['mediumint', 'json_depth (', 'is not true', '>>', 'sql_safe_updates', 'set_var'];
  expect([...samples, ...others].filter(name => !accepted.has(name))).toEqual([]);
});

test('all that the dialect accepts is drawn, or listed with a reason', () => {
  expect([...undrawn.difference(listed)].toSorted()).toEqual([]);
});

test('the list has nothing that is drawn or no longer accepted', () => {
  expect([...listed.difference(undrawn)].toSorted()).toEqual([]);
});
