/**
 * The syntax tree of queries, writes and expressions. Operators and constructs with keywords, such as CASE
 * and CAST, are calls like any function: `operations/table.ts` says what each name means. Clauses that the
 * typed tree keeps are generic in their expressions.
 */
import type { Token } from '../lex/lexer.ts';
import type { SessionValue } from '../print/fragment.ts';

export type Name = Pick<Token, 'kind' | 'text'>;

export type Literal =
  | { readonly kind: 'number' | 'string'; readonly text: string }
  /** With `isHexadecimal`, which a bit literal has too, it is a number where one is expected. */
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array; readonly isHexadecimal: boolean }
  | { readonly kind: 'null' | 'true' | 'false' }
  /** A keyword that is an argument, in lower case: a unit, a type or a collation. */
  | { readonly kind: 'word'; readonly text: string };

export type Placeholder =
  | { readonly kind: 'parameter'; readonly index: number }
  | { readonly kind: 'variable'; readonly value: SessionValue };

export type Expression =
  | Literal
  | Placeholder
  | { readonly kind: 'name'; readonly path: readonly Name[] }
  | { readonly kind: 'row'; readonly values: readonly Expression[] }
  | { readonly kind: 'query'; readonly query: Query }
  | Call;

export interface Call {
  readonly kind: 'call';
  /** The lower-case name. It is empty for a quoted name, which means SQLite's own function. */
  readonly name: string;
  /** The name of a function as it was written. */
  readonly written?: Name;
  readonly args: readonly Expression[];
  readonly clauses?: CallClauses<Expression>;
}

/** What an aggregate or a window function has besides its arguments. */
export interface CallClauses<Node> {
  readonly distinct: boolean;
  readonly order: readonly SortKey<Node>[];
  /** The SEPARATOR of GROUP_CONCAT. */
  readonly separator: string | null;
  readonly filter: Node | null;
  readonly over: Window<Node> | Name | null;
}

export interface SortKey<Node> {
  readonly value: Node;
  /** A suffix such as ` DESC` or ` NULLS LAST`. It may be empty. */
  readonly direction: string;
}

export interface Window<Node> {
  readonly base: Name | null;
  readonly partition: readonly Node[];
  readonly order: readonly SortKey<Node>[];
  /** The frame's keywords and bounds, in order. */
  readonly frame: readonly (string | Node)[];
}

export interface Limit<Node> {
  readonly count: Node;
  readonly offset: Node | null;
}

export interface Query {
  readonly with: With | null;
  readonly body: QueryBody;
  readonly order: readonly SortKey<Expression>[];
  readonly limit: Limit<Expression> | null;
}

export interface With {
  readonly recursive: boolean;
  readonly tables: readonly {
    readonly name: Name;
    readonly columns: readonly Name[];
    /** This is `MATERIALIZED `, `NOT MATERIALIZED ` or empty. */
    readonly hint: string;
    readonly query: Query;
  }[];
}

export type QueryBody =
  | Select
  | { readonly kind: 'values'; readonly rows: readonly (readonly Expression[])[] }
  | { readonly kind: 'nested'; readonly query: Query }
  /** `operators[n]` follows `members[n]`. */
  | {
      readonly kind: 'compound';
      readonly members: readonly QueryBody[];
      readonly operators: readonly string[];
    };

export interface Select {
  readonly kind: 'select';
  readonly distinct: boolean;
  readonly items: readonly SelectItem[];
  readonly from: From | null;
  readonly where: Expression | null;
  readonly group: readonly Expression[];
  readonly having: Expression | null;
  readonly windows: readonly { readonly name: Name; readonly window: Window<Expression> }[];
}

export type SelectItem =
  /** `at` is the range of the item's tokens. */
  | { readonly kind: 'star'; readonly table: Name | null; readonly at: readonly [number, number] }
  /** `source` is the item's text, which names the column unless it has an alias. */
  | {
      readonly kind: 'value';
      readonly value: Expression;
      readonly alias: Name | null;
      readonly source: string;
    };

export interface TableName {
  readonly kind: 'table';
  readonly database: Name | null;
  readonly name: Name;
  readonly alias: Name | null;
  /** The arguments of a table-valued function. */
  readonly args: readonly Expression[] | null;
  /** This is SQLite's ` INDEXED BY …`, ` NOT INDEXED` or empty. */
  readonly hint: string;
  /** The index of its first token. */
  readonly at: number;
}

export type From =
  | TableName
  | {
      readonly kind: 'derived';
      readonly query: Query;
      readonly alias: Name | null;
      readonly columns: readonly Name[];
    }
  | {
      readonly kind: 'join';
      readonly operator: JoinOperator;
      readonly left: From;
      readonly right: From;
      readonly on: Expression | null;
      readonly using: readonly Name[] | 'natural';
    };

export type JoinOperator = ',' | 'JOIN' | 'CROSS JOIN' | 'LEFT JOIN' | 'RIGHT JOIN' | 'FULL JOIN';

export type WrittenValue = Expression | { readonly kind: 'default' };

export interface Assignment {
  /** There are several in SQLite's `(a, b) = …`. */
  readonly columns: readonly (readonly Name[])[];
  readonly value: WrittenValue;
}

/** What SQLite does with a row that violates a constraint; `IGNORE` is MySQL's too. */
export type Resolution = 'REPLACE' | 'IGNORE' | 'ABORT' | 'FAIL' | 'ROLLBACK' | null;

interface WriteClauses {
  readonly with: With | null;
  readonly resolution: Resolution;
  readonly returning: readonly SelectItem[];
}

export interface Insert extends WriteClauses {
  readonly kind: 'insert';
  /** SQLite's INSERT OR REPLACE counts a replaced row once, and MySQL's REPLACE twice. */
  readonly verb: 'insert' | 'replace';
  readonly table: TableName;
  /** Null means all columns, in the table's order. */
  readonly columns: readonly Name[] | null;
  /** An empty row has every column's default. */
  readonly source:
    | { readonly kind: 'rows'; readonly rows: readonly (readonly WrittenValue[])[] }
    | { readonly kind: 'query'; readonly query: Query };
  /** The row alias in `VALUES … AS new (a, b)`. */
  readonly newRow: { readonly name: Name; readonly columns: readonly Name[] } | null;
  readonly onDuplicate: readonly Assignment[];
  readonly onConflict: readonly ConflictClause[];
}

/** SQLite's upsert. Without assignments it is DO NOTHING. */
export interface ConflictClause {
  readonly key: readonly SortKey<Expression>[];
  readonly keyWhere: Expression | null;
  readonly assignments: readonly Assignment[];
  readonly where: Expression | null;
}

interface RowSelection extends WriteClauses {
  readonly tables: From;
  readonly where: Expression | null;
  readonly order: readonly SortKey<Expression>[];
  readonly limit: Limit<Expression> | null;
}

export interface Update extends RowSelection {
  readonly kind: 'update';
  readonly assignments: readonly Assignment[];
  /** The tables of SQLite's UPDATE … FROM. */
  readonly from: From | null;
}

export interface Delete extends RowSelection {
  readonly kind: 'delete';
  /** The targets of the multi-table form. The list is empty otherwise. */
  readonly targets: readonly Name[];
}

export type Statement = Insert | Update | Delete | { readonly kind: 'query'; readonly query: Query };
