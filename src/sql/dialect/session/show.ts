/**
 * Translates SHOW, DESCRIBE, EXPLAIN and HELP. Statements about the tenant's tables become queries over
 * SQLite's schema (class `show`, allowed for any user). Statements about the server are answered here or by
 * the views. LIKE and WHERE filter the result columns, as in MySQL.
 */
import { usualCollation } from '../../../base/collations.ts';
import { declarationOf } from '../../../base/stored-schema.ts';
import type { Cell, Column } from '../../../base/cell.ts';
import { isSystemDatabase } from '../../database-names.ts';
import type { DialectContext, EnginePlan, Plan, RowsAnswer } from '../../plan.ts';
import { mayNameTable } from '../../../tenant/statement-guard.ts';
import { shapeOrThrow } from '../schema/alter-table.ts';
import { type Fragment, bindTemplate, finish, quoteName, quoteText, sql, textOf } from '../print/fragment.ts';
import {
  collationRows,
  informationSchema,
  informationSchemaNames,
  tenantCollation,
  tablesTable,
  triggerCollation,
  triggerMode,
  triggerRows,
} from './information-schema.ts';
import { tableOfRows } from './metadata-table.ts';
import type { ShapeLookup } from '../bind/shape-lookup.ts';
import { hasQuery, reading } from '../schema/reading.ts';
import { translateData, translateExpression } from '../data-statements.ts';
import { schemaName, sessionValue, systemValue } from './session-values.ts';
import { showCreateTable, showCreateView } from './show-create.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { userName } from './user-grammar.ts';
import { systemVariables } from './variables.ts';

/** Null when the statement is none of these. Throws OBS_SQL_PARSE, OBS_SQL_NO_SUCH_TABLE, TableNeeded. */
export function planShow(
  statement: StatementText,
  shapeOf: ShapeLookup,
  context: DialectContext,
): readonly Plan[] | null {
  const cursor = new TokenCursor(statement);
  const verb = cursor.word();
  if (verb === 'show') {
    cursor.at++;
    const where = cursor.ahead('where').at;
    return [readingIf(hasQuery(statement, where), new ShowPlanner(cursor, shapeOf, context).plan())];
  }
  if (verb === 'help') return [noRows(['name', 'description', 'example'])];
  if (verb === 'check' || verb === 'checksum' || verb === 'repair') throw notSupported(verb.toUpperCase());
  if (verb !== 'describe' && verb !== 'desc' && verb !== 'explain') return null;
  cursor.at++;
  return [readingIf(hasQuery(statement), describe(cursor, shapeOf, context))];
}

/** Any user may ask for the schema, but not for what is in the tables by way of a condition. */
const readingIf = (queries: boolean, plan: Plan): Plan =>
  queries && plan.kind === 'engine' ? { ...plan, alsoNeeds: reading } : plan;

const column = (name: string): Column => ({ name, declaredType: 'TEXT', table: null, originColumn: null });
export const answer = (names: readonly string[], rows: readonly (readonly Cell[])[]): RowsAnswer => ({
  kind: 'rows',
  columns: names.map(column),
  rows,
});
const noRows = (names: readonly string[]): RowsAnswer => answer(names, []);

/**
 * If a trigger's database collation differs from the current one, mysqldump writes an ALTER DATABASE, which
 * ties the dump to this database's name.
 */
const triggerCharsets = sql`'utf8mb4' AS character_set_client, ${triggerCollation} AS collation_connection, ${tenantCollation} AS "Database Collation"`;

/** Selects the columns of `information_schema` that SHOW has under the same names, in SHOW's spelling. */
const capitalized = (names: string): string =>
  names
    .split(' ')
    .map(name => `"${name}" AS "${name}"`)
    .join(', ');

const explained = new Set(['select', 'insert', 'update', 'delete', 'replace', 'with', 'table', 'values']);

/** DESCRIBE t [column], EXPLAIN [FORMAT = …] statement. */
function describe(cursor: TokenCursor, shapeOf: ShapeLookup, context: DialectContext): Plan {
  while (cursor.takeOne('extended', 'partitions', 'analyze') !== undefined);
  if (cursor.take('format')) {
    cursor.expectSymbol('=');
    cursor.nameOrString();
  }
  if (cursor.take('for', 'connection')) throw notSupported('EXPLAIN FOR CONNECTION');
  if (explained.has(cursor.word()) || cursor.symbol() === '(') {
    const [query = []] = translateData(cursor.statement, { shapeOf }, [cursor.at, cursor.end]).steps;
    return enginePlan(sql`EXPLAIN QUERY PLAN ${query}`, context);
  }
  const table = cursor.qualifiedName();
  const like = cursor.done ? null : cursor.nameOrString();
  cursor.expectEnd();
  return showColumns(
    table.name,
    false,
    shapeOf,
    context,
    like === null ? [] : sql` WHERE "Field" LIKE ${quoteText(like)}`,
  );
}

function enginePlan(fragment: Fragment, context: DialectContext): EnginePlan {
  const template = finish(fragment);
  const parameters = bindTemplate(template, value => sessionValue(value, context));
  return {
    kind: 'engine',
    class: 'show',
    sql: template.sql,
    ...(parameters.length === 0 ? {} : { parameters }),
  };
}

function showColumns(
  table: string,
  full: boolean,
  shapeOf: ShapeLookup,
  context: DialectContext,
  filter: Fragment,
): Plan {
  const shape = shapeOrThrow(shapeOf, table);
  const collation = 'COLLATION_NAME AS "Collation", ';
  const privileges = ', PRIVILEGES AS "Privileges", COLUMN_COMMENT AS "Comment"';
  const columns = `COLUMN_NAME AS "Field", COLUMN_TYPE AS "Type", ${full ? collation : ''}IS_NULLABLE AS "Null", COLUMN_KEY AS "Key", COLUMN_DEFAULT AS "Default", EXTRA AS "Extra"${full ? privileges : ''}`;
  return enginePlan(
    sql`SELECT * FROM (SELECT ${columns} FROM ${informationSchema.columns.sql} WHERE TABLE_NAME = ${quoteText(shape.name)} ORDER BY ORDINAL_POSITION)${filter}`,
    context,
  );
}

class ShowPlanner {
  readonly #cursor: TokenCursor;
  readonly #shapeOf: ShapeLookup;
  readonly #context: DialectContext;

  constructor(cursor: TokenCursor, shapeOf: ShapeLookup, context: DialectContext) {
    this.#cursor = cursor;
    this.#shapeOf = shapeOf;
    this.#context = context;
  }

  plan(): Plan {
    const cursor = this.#cursor;
    const full = cursor.take('full');
    cursor.take('extended');
    const scope = cursor.takeOne('global', 'session', 'local');
    const subject = cursor.word();
    cursor.at++;
    switch (subject) {
      case 'tables':
        return this.#tables(full);
      case 'columns':
      case 'fields':
        return this.#columns(full);
      case 'index':
      case 'indexes':
      case 'keys':
        return this.#keys();
      case 'create':
        return this.#create();
      case 'databases':
      case 'schemas':
        return this.#databases();
      case 'table':
        cursor.expect('status');
        return this.#tableStatus();
      case 'variables':
        return this.#variables(scope === 'global');
      case 'status':
        return this.#status();
      case 'warnings':
      case 'errors':
        return this.#warnings(subject === 'errors');
      case 'count':
        cursor.brackets();
        return {
          kind: 'warnings',
          errorsOnly: cursor.expectOne('warnings', 'errors') === 'errors',
          countOnly: true,
        };
      case 'processlist':
        return this.#view(
          `SELECT ID AS "Id", "USER" AS "User", HOST AS "Host", DB AS "db", COMMAND AS "Command", "TIME" AS "Time", STATE AS "State", INFO AS "Info"${full ? ', TENANT AS "Tenant"' : ''} FROM oceanbase."V$OB_PROCESSLIST"`,
        );
      case 'tenant':
      case 'tenants':
        return this.#tenants(subject);
      case 'parameters':
        return this.#view('SELECT * FROM oceanbase."GV$OB_PARAMETERS"', 'NAME');
      case 'grants':
        return this.#grants();
      default:
        return this.#small(subject);
    }
  }

  /** Returns the database after FROM or IN, or else the current one. `other-databases.ts` has checked it. */
  #database(): string {
    const named = this.#cursor.takeOne('from', 'in') === undefined ? null : this.#cursor.name();
    const name = named ?? this.#context.schema ?? this.#context.tenant;
    return isSystemDatabase(name) ? name.toLowerCase() : name;
  }

  /** LIKE 'pattern' on the answer's `name` column, or WHERE over all of them. */
  #filter(name: string): Fragment {
    const cursor = this.#cursor;
    if (cursor.take('like')) {
      const pattern = cursor.string();
      cursor.expectEnd();
      return sql` WHERE ${quoteName(name)} LIKE ${quoteText(pattern)} ESCAPE '\\'`;
    }
    if (cursor.word() === 'where')
      return sql` WHERE ${translateExpression(cursor.statement, [cursor.at + 1, cursor.end]).fragment}`;
    cursor.expectEnd();
    return [];
  }

  /** Rows this process knows, filtered by SQLite. */
  #known(names: readonly string[], rows: readonly (readonly Cell[])[]): Plan {
    const cursor = this.#cursor;
    if (cursor.done) return answer(names, rows);
    const filter = this.#filter(names[0] ?? '');
    if (rows.length === 0) return answer(names, rows);
    const plan = enginePlan(sql`SELECT * FROM ${tableOfRows(names, rows).sql}${filter}`, this.#context);
    return mayNameTable(textOf(filter)) ? plan : { ...plan, weak: true };
  }

  #view(text: string, likeColumn = 'Id'): Plan {
    const template = finish(sql`SELECT * FROM (${text})${this.#filter(likeColumn)}`);
    if (template.parameters.length > 0) throw this.#cursor.error();
    return { kind: 'view', sql: template.sql };
  }

  #tables(full: boolean): Plan {
    const database = this.#database();
    const heading = `Tables_in_${database}`;
    if (database === 'information_schema')
      return this.#known(
        full ? [heading, 'Table_type'] : [heading],
        informationSchemaNames.map(name => (full ? [name, 'SYSTEM VIEW'] : [name])),
      );
    const type = ', TABLE_TYPE AS "Table_type"';
    if (database === 'oceanbase')
      return this.#view(
        `SELECT name AS ${quoteName('Tables_in_oceanbase')} FROM oceanbase.sqlite_schema ORDER BY name`,
        'Tables_in_oceanbase',
      );
    return enginePlan(
      sql`SELECT * FROM (SELECT TABLE_NAME AS ${quoteName(heading)}${full ? type : ''} FROM ${informationSchema.tables.sql} ORDER BY TABLE_NAME COLLATE BINARY)${this.#filter(heading)}`,
      this.#context,
    );
  }

  #fromTable(): string {
    this.#cursor.expectOne('from', 'in');
    const { name } = this.#cursor.qualifiedName();
    this.#database();
    return name;
  }

  #columns(full: boolean): Plan {
    const table = this.#fromTable();
    return showColumns(table, full, this.#shapeOf, this.#context, this.#filter('Field'));
  }

  #keys(): Plan {
    const shape = shapeOrThrow(this.#shapeOf, this.#fromTable());
    const columns =
      `TABLE_NAME AS "Table", ${capitalized('Non_unique')}, INDEX_NAME AS "Key_name", ` +
      `${capitalized('Seq_in_index Column_name Collation Cardinality Sub_part Packed')}, NULLABLE AS "Null", ` +
      `${capitalized('Index_type Comment Index_comment')}, IS_VISIBLE AS "Visible", ${capitalized('Expression')}`;
    return enginePlan(
      sql`SELECT * FROM (SELECT ${columns} FROM ${informationSchema.statistics.sql} WHERE TABLE_NAME = ${quoteText(shape.name)} ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX)${this.#filter('Key_name')}`,
      this.#context,
    );
  }

  #create(): Plan {
    const cursor = this.#cursor;
    const kind = cursor.expectOne('table', 'view', 'database', 'schema', 'tenant', 'trigger');
    if (kind === 'database' || kind === 'schema') {
      cursor.take('if', 'not', 'exists');
      const name = cursor.name();
      const collation = this.#context.variable('collation_database');
      const collate = collation === undefined ? '' : ` COLLATE ${String(collation)}`;
      return answer(
        ['Database', 'Create Database'],
        [[name, `CREATE DATABASE ${'`'}${name}${'`'} DEFAULT CHARACTER SET = utf8mb4${collate}`]],
      );
    }
    const { name } = cursor.qualifiedName();
    cursor.expectEnd();
    if (kind === 'trigger') {
      const quoted = (column: string): string => `'\`' || replace(${column}, '\`', '\`\`') || '\`'`;
      const text = `'CREATE TRIGGER ' || ${quoted('name')} || ' ' || timing || ' ' || event || ' ON ' || ${quoted('table_name')} || ' FOR EACH ROW ' || body`;
      return enginePlan(
        sql`SELECT name AS "Trigger", ${triggerMode} AS sql_mode, ${text} AS "SQL Original Statement", ${triggerCharsets}, NULL AS "Created" FROM ${triggerRows} WHERE lower(name) = lower(${quoteText(name)})`,
        this.#context,
      );
    }
    if (kind === 'tenant') return answer(['Tenant', 'create tenant'], [[name, `CREATE TENANT ${name}`]]);
    const shape = shapeOrThrow(this.#shapeOf, name);
    return shape.view
      ? answer(
          ['View', 'Create View', 'character_set_client', 'collation_connection'],
          [
            [
              shape.name,
              showCreateView(shape),
              'utf8mb4',
              declarationOf(shape.sql).collation ?? usualCollation,
            ],
          ],
        )
      : // as old as the shape may be: one that follows says what it has
        { kind: 'engine', class: 'show', sql: showCreateTable(shape), weak: true };
  }

  #databases(): Plan {
    const names = [...new Set(['information_schema', 'oceanbase', schemaName(this.#context)])];
    return this.#known(
      ['Database'],
      names.map(name => [name]),
    );
  }

  #tableStatus(): Plan {
    const condition = isSystemDatabase(this.#database()) ? ' WHERE 0' : '';
    const columns =
      `TABLE_NAME AS "Name", ${capitalized('Engine Version Row_format')}, TABLE_ROWS AS "Rows", ` +
      `${capitalized('Avg_row_length Data_length Max_data_length Index_length Data_free Auto_increment Create_time Update_time Check_time')}, ` +
      `TABLE_COLLATION AS "Collation", ${capitalized('Checksum Create_options')}, TABLE_COMMENT AS "Comment"`;
    return enginePlan(
      sql`SELECT * FROM (SELECT ${columns} FROM ${tablesTable(this.#shapeOf).sql}${condition} ORDER BY TABLE_NAME COLLATE BINARY)${this.#filter('Name')}`,
      this.#context,
    );
  }

  #variables(global: boolean): Plan {
    const rows = [...systemVariables.keys()].map(name => {
      const value = systemValue(global ? `global.${name}` : name, this.#context);
      const isSwitch = switches.has(name) && (value === 0 || value === 1);
      return [name, isSwitch ? (value === 1 ? 'ON' : 'OFF') : String(value ?? '')];
    });
    return this.#known(['Variable_name', 'Value'], rows);
  }

  #status(): Plan {
    return this.#known(
      ['Variable_name', 'Value'],
      [
        ['Ssl_cipher', ''],
        ['Ssl_version', ''],
        ['Threads_connected', '1'],
        ['Uptime', '0'],
      ],
    );
  }

  #warnings(errorsOnly: boolean): Plan {
    if (this.#cursor.word() === 'limit') throw notSupported('LIMIT in SHOW WARNINGS and SHOW ERRORS');
    this.#cursor.expectEnd();
    return { kind: 'warnings', errorsOnly, countOnly: false };
  }

  #tenants(subject: 'tenant' | 'tenants'): Plan {
    const cursor = this.#cursor;
    if (subject === 'tenant' && cursor.take('status'))
      return this.#view('SELECT TENANT_NAME AS tenant_name, STATUS AS status FROM oceanbase.DBA_OB_TENANTS');
    if (subject === 'tenant' && cursor.done) return answer(['Current_tenant_name'], [[this.#context.tenant]]);
    return this.#view(
      'SELECT TENANT_ID, TENANT_NAME, TENANT_ROLE, SWITCHOVER_STATUS, STATUS, SYNC_SCN, READABLE_SCN FROM oceanbase.DBA_OB_TENANTS',
      'TENANT_NAME',
    );
  }

  #grants(): Plan {
    const cursor = this.#cursor;
    const name = cursor.take('for') && !cursor.take('current_user') ? userName(cursor) : null;
    if (cursor.symbol() === '(') cursor.brackets();
    cursor.expectEnd();
    return { kind: 'user', statement: { kind: 'show-grants', name } };
  }

  /** Lists clients ask for that are short, or empty. */
  #small(subject: string): Plan {
    switch (subject) {
      case 'engines':
      case 'storage':
        if (subject === 'storage') this.#cursor.expect('engines');
        return this.#known(
          ['Engine', 'Support', 'Comment', 'Transactions', 'XA', 'Savepoints'],
          [['InnoDB', 'DEFAULT', 'SQLite pages replicated by clog', 'YES', 'NO', 'YES']],
        );
      case 'character':
      case 'charset':
        if (subject === 'character') this.#cursor.expect('set');
        return this.#known(
          ['Charset', 'Description', 'Default collation', 'Maxlen'],
          [['utf8mb4', 'UTF-8 Unicode', 'utf8mb4_bin', 4]],
        );
      case 'collation':
        return this.#known(
          ['Collation', 'Charset', 'Id', 'Default', 'Compiled', 'Sortlen', 'Pad_attribute'],
          collationRows,
        );
      case 'privileges':
        return noRows(['Privilege', 'Context', 'Comment']);
      case 'plugins':
        return noRows(['Name', 'Status', 'Type', 'Library', 'License']);
      case 'triggers':
        this.#database();
        return enginePlan(
          sql`SELECT * FROM (SELECT name COLLATE NOCASE AS "Trigger", event AS "Event", table_name COLLATE NOCASE AS "Table", body AS "Statement", timing AS "Timing", NULL AS "Created", ${triggerMode} AS sql_mode, 'root@%' AS "Definer", ${triggerCharsets} FROM ${triggerRows} ORDER BY table_name, position, name)${this.#filter('Table')}`,
          this.#context,
        );
      case 'events':
        this.#database();
        return this.#known(['Db', 'Name', 'Definer', 'Type', 'Status'], []);
      case 'procedure':
      case 'function':
        this.#cursor.expect('status');
        return this.#known(
          ['Db', 'Name', 'Type', 'Definer', 'Modified', 'Created', 'Security_type', 'Comment'],
          [],
        );
      case 'open':
        this.#cursor.expect('tables');
        this.#database();
        return this.#known(['Database', 'Table', 'In_use', 'Name_locked'], []);
      case 'recyclebin':
        return noRows(['OBJECT_NAME', 'ORIGINAL_NAME', 'TYPE', 'CREATETIME']);
      default:
        this.#cursor.at--;
        throw this.#cursor.error();
    }
  }
}

const switches = new Set([
  'autocommit',
  'big_tables',
  'explicit_defaults_for_timestamp',
  'foreign_key_checks',
  'innodb_read_only',
  'innodb_strict_mode',
  'local_infile',
  'log_bin',
  'lower_case_file_system',
  'performance_schema',
  'profiling',
  'read_only',
  'recyclebin',
  'session_track_schema',
  'session_track_state_change',
  'show_old_temporals',
  'skip_networking',
  'sql_auto_is_null',
  'sql_big_selects',
  'sql_log_bin',
  'sql_notes',
  'sql_quote_show_create',
  'sql_require_primary_key',
  'sql_safe_updates',
  'sql_warnings',
  'super_read_only',
  'transaction_read_only',
  'tx_read_only',
  'unique_checks',
]);
