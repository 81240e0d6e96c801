/**
 * What a table declares about the columns of a result: their MySQL types, keys and constraints. SQLite
 * reports its own type, which differs for row ids, ENUM, SET and binary strings.
 */
import { type Column, columnAttribute } from '../../base/cell.ts';
import { hasWords } from '../../base/sqlite-script.ts';
import { storedTable } from '../../base/stored-schema.ts';
import { longestMember, valueType } from '../../builtins/values/value-type.ts';
import type { Connection } from '../pages/connection.ts';

type Declared = Partial<Pick<Column, 'declaredType' | 'length' | 'attributes'>>;

/** The first column of each index of a table, whether the index is unique, and its number of columns. */
const keysSql = `SELECT i.name, l."unique", (SELECT count(*) FROM pragma_index_info(l.name))
  FROM pragma_index_list(?) AS l, pragma_index_info(l.name) AS i WHERE i.seqno = 0 AND l.origin <> 'pk'`;

export class DeclaredTypes {
  readonly #connection: Connection;
  readonly #tables = new Map<string, ReadonlyMap<string, Declared>>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Undefined for an expression. */
  of(table: string | null, column: string | null): Declared | undefined {
    if (table === null || column === null) return undefined;
    return (this.#tables.get(table) ?? this.#read(table)).get(column);
  }

  /** Call after a schema change. */
  forget(): void {
    this.#tables.clear();
  }

  #rows(sql: string, table: string): unknown[][] {
    return this.#connection.prepare<[string], unknown[]>(sql).raw(true).all(table);
  }

  #read(table: string): ReadonlyMap<string, Declared> {
    const sql = this.#rows("SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?", table)[0]?.[0];
    const columns = new Map(typeof sql === 'string' ? this.#columns(table, sql) : []);
    this.#tables.set(table, columns);
    return columns;
  }

  #columns(table: string, sql: string): (readonly [string, Declared])[] {
    const stored = storedTable(table, sql);
    const keys = this.#rows(keysSql, table);
    return this.#rows('SELECT name, "notnull", pk FROM pragma_table_xinfo(?)', table).map(
      ([name, notNull, primary]) => {
        const { type, isDeclared } = stored.columns[String(name)] ?? {};
        const isId = Number(primary) > 0 && hasWords(sql, 'autoincrement');
        let attributes = Number(notNull) > 0 || isId ? columnAttribute.notNull : 0;
        if (Number(primary) > 0)
          attributes |= columnAttribute.primaryKey | (isId ? columnAttribute.autoIncrement : 0);
        for (const [first, unique, count] of keys)
          if (first === name)
            attributes |=
              Number(unique) > 0 && Number(count) === 1
                ? columnAttribute.uniqueKey
                : columnAttribute.multipleKey;
        if (isDeclared !== true || type === undefined) return [String(name), { attributes }];
        // No result needs the members of an ENUM or SET, and they may be many.
        const values = valueType(type);
        const length = 'members' in values ? { length: longestMember(values) } : {};
        return [
          String(name),
          { declaredType: type.replace(/\('.*/s, '').toUpperCase(), attributes, ...length },
        ];
      },
    );
  }
}
