/**
 * The statements around the row changes of a report: the lost changes of the schema, and those that keep
 * triggers from firing. The report has the rows that triggers wrote, so they must not write them again.
 */
import { backquoted, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { partsOf } from '../../base/stored-schema.ts';
import { virtualTableOf } from '../../base/virtual-table.ts';
import { comment, failIf, textLiteral } from './report-text.ts';

export interface SchemaObject {
  readonly type: 'table' | 'index' | 'view' | 'trigger';
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

type Schema = readonly SchemaObject[];

const find = (schema: Schema, { type, name }: SchemaObject): SchemaObject | undefined =>
  schema.find(each => each.type === type && each.name === name);
const onlyIn = (one: Schema, other: Schema): Schema =>
  one.filter(each => find(other, each)?.sql !== each.sql);
const isTable = ({ type }: SchemaObject): boolean => type === 'table';

/** A stored text may end in a comment. */
const ended = (sql: string): string => (/--[^\n]*$/.test(sql) ? `${sql}\n;` : `${sql};`);
const create = ({ sql }: SchemaObject): string =>
  ended(sql.replace(/^CREATE (UNIQUE |VIRTUAL )?\w+ /, '$&IF NOT EXISTS '));
const drop = ({ type, name }: SchemaObject): string =>
  `DROP ${type.toUpperCase()} IF EXISTS ${backquoted(name)};`;

/** The texts of a table's columns and constraints, with their comments, in which MySQL's types are stored. */
function definitionsIn({ sql }: SchemaObject): string[] {
  const definitions: string[] = [];
  let [depth, from] = [0, 0];
  for (const { text, start, end } of sqliteTokens(sql)) {
    if (depth === 1 && (text === ',' || text === ')')) definitions.push(sql.slice(from, start).trim());
    depth += Number(text === '(') - Number(text === ')');
    if (depth === 1 && (text === ',' || text === '(')) from = end;
  }
  return definitions;
}

/** The definitions of the columns that were added to a table. Null if it has changed in another way. */
function addedColumns(old: SchemaObject, now: SchemaObject): string[] | null {
  if (virtualTableOf(now.sql) !== null) return null;
  const [oldParts, parts] = [definitionsIn(old), definitionsIn(now)];
  const added = parts.filter(part => !oldParts.includes(part));
  const isPlain = added.every(part => !/^(constraint|primary|unique|check|foreign)\b/i.test(part));
  return isPlain && added.length > 0 && parts.length === oldParts.length + added.length ? added : null;
}

/** ALTER TABLE keeps a table's name and spaces as they were written, so these do not count. */
export function isSameDefinition(one: SchemaObject, other: SchemaObject): boolean {
  const textOf = (object: SchemaObject): string =>
    isTable(object)
      ? JSON.stringify([virtualTableOf(object.sql)?.module, definitionsIn(object), partsOf(object.sql).tail])
      : object.sql.trim();
  return textOf(one) === textOf(other);
}

/** The tables that the body of a trigger writes, in lower case. */
function writtenBy({ sql }: SchemaObject): string[] {
  const names = Array.from(sqliteTokens(sql), token => tokenName(sql, token));
  return names.flatMap((name, at) => {
    const isWrite = /^(begin|;)$/.test(names[at - 1] ?? '') && /^(insert|replace|update|delete)$/.test(name);
    const table = at + (names[at + 1] === 'or' ? 3 : 1) + Number(name !== 'update');
    return isWrite ? (names[table] ?? []) : [];
  });
}

export class SchemaChanges {
  /** The changes that the script does not make. */
  readonly notes: readonly string[];
  /** The virtual tables, in lower case, that triggers write while the script runs. */
  readonly filledByTriggers: ReadonlySet<string>;
  /** The schema that the script finds, and the one that it leaves. */
  readonly #from: Schema;
  readonly #to: Schema;
  readonly #firing: Schema;

  /**
   * Both schemas are in the order of creation. Unless `isExact`, the script leaves the schema as it is.
   * `mayFill` has the virtual tables, in lower case, that it may leave to their triggers.
   */
  constructor(before: Schema, after: Schema, isExact: boolean, mayFill: ReadonlySet<string>) {
    const [removed, added] = [onlyIn(before, after), onlyIn(after, before)];
    const dropped = removed.filter(each => isTable(each) && find(after, each) === undefined);
    // A table may have been renamed or rebuilt, and only the operator knows what becomes of its newer rows.
    const needsOperator = added.filter(isTable).some(table => {
      const old = find(before, table);
      return old === undefined ? dropped.length > 0 : addedColumns(old, table) === null;
    });
    const noted = (what: string, objects: Schema): string[] =>
      objects.map(({ sql }) => comment(`Schema, ${what}: ${sql}`));
    if (isExact && !needsOperator) {
      const staying = before.filter(({ table }) => dropped.some(({ name }) => name === table));
      [this.#from, this.#to] = [onlyIn(before, staying), after];
      this.notes = noted('dropped, which this script does not repeat', dropped);
    } else {
      this.#from = this.#to = isExact ? after : before;
      this.notes = [
        ...(isExact
          ? [comment('A table was renamed or redefined. Make these changes before you run the script.')]
          : []),
        ...noted('removed or replaced', removed),
        ...noted('added', added),
      ];
    }
    this.#firing = this.#fillingTriggers(mayFill);
    this.filledByTriggers = new Set(this.#firing.flatMap(writtenBy));
  }

  /** The statements before and after the changes to the rows of `tables`. */
  around(tables: readonly string[]): { readonly before: string[]; readonly after: string[] } {
    const [removed, added] = [onlyIn(this.#from, this.#to), onlyIn(this.#to, this.#from)];
    // The triggers of a view are dropped with it.
    const views = removed.filter(({ type }) => type === 'view').map(({ name }) => name);
    const changed = new Set([...tables, ...views].map(name => name.toLowerCase()));
    const suspended = this.#from.filter(
      each =>
        each.type === 'trigger' && changed.has(each.table.toLowerCase()) && !this.#firing.includes(each),
    );
    // All triggers of such a table are created again, which keeps the order in which they fire.
    const renewed = (schema: Schema): Schema =>
      schema.filter(each => each.type === 'trigger' && suspended.some(({ table }) => table === each.table));
    const first = new Set([...removed.filter(each => !isTable(each)), ...suspended]);
    const last = renewed(this.#from).filter(each => !first.has(each));
    const created = new Set([...added.filter(each => !isTable(each)), ...renewed(this.#to)]);
    return {
      before: [
        ...[...first, ...last].map(each => this.#mustBeUnchanged(each)),
        ...[...first].map(drop),
        ...added.filter(isTable).flatMap(table => this.#define(table)),
      ],
      after: [...last.map(drop), ...this.#to.filter(each => created.has(each)).map(create)],
    };
  }

  #define(table: SchemaObject): string[] {
    const old = find(this.#from, table);
    if (old === undefined) return [create(table)];
    return (addedColumns(old, table) ?? []).map(column =>
      ended(`ALTER TABLE ${backquoted(table.name)} ADD COLUMN ${column}`),
    );
  }

  /** The script must not put an older definition in the place of a newer one. */
  #mustBeUnchanged(object: SchemaObject): string {
    const { type, name, sql } = object;
    const stored = `(SELECT sql FROM sqlite_schema WHERE type = '${type}' AND name = ${textLiteral(name)})`;
    const known = new Set([sql, find(this.#to, object)?.sql ?? '']);
    return failIf(
      `coalesce(${stored}, '') NOT IN (${Array.from(known, textLiteral).join(', ')})`,
      `${type} ${name} has changed since the failover; correct it in this script`,
    );
  }

  /** The triggers that go on firing. A table is left to its triggers only if none of them is suspended. */
  #fillingTriggers(mayFill: ReadonlySet<string>): Schema {
    const triggers = this.#from.filter(each => each.type === 'trigger' && writtenBy(each).length > 0);
    const fills = (trigger: SchemaObject): boolean =>
      find(this.#to, trigger)?.sql === trigger.sql && writtenBy(trigger).every(name => mayFill.has(name));
    const rest = mayFill.difference(new Set(triggers.filter(each => !fills(each)).flatMap(writtenBy)));
    return rest.size < mayFill.size ? this.#fillingTriggers(rest) : triggers.filter(fills);
  }
}
