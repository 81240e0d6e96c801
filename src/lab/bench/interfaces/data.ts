/** The sizes, tables and rows of `bench interfaces`. Each side gets the same rows. */

export type Dialect = 'mysql' | 'sqlite';

export interface Size {
  readonly name: 'small' | 'large';
  /** The rows of `orders`, which the scans read. */
  readonly tableRows: number;
  /** The rows of a long result, of a dump, and of the table with a full-text index. */
  readonly resultRows: number;
  readonly insertRows: number;
  readonly batchStatements: number;
  readonly blobBytes: number;
  readonly tenants: number;
}

export const smallSize: Size = {
  name: 'small',
  tableRows: 2_000,
  resultRows: 200,
  insertRows: 50,
  batchStatements: 30,
  blobBytes: 32 * 1024,
  tenants: 2,
};

export const largeSize: Size = {
  name: 'large',
  tableRows: 200_000,
  resultRows: 20_000,
  insertRows: 5_000,
  batchStatements: 3_000,
  blobBytes: 2 * 1024 * 1024,
  tenants: 20,
};

const customers = 1_000;
const cities = ['Oslo', 'rome', 'Zürich', 'lima'];
const wordsInArticle = 12;
const vocabulary = 1_000;
const rowsInStatement = 5_000;

/** Multiplication by an odd number permutes the 32-bit integers, so different ids get different values. */
const scramble = (id: number): number => Math.imul(id, 0x9e37_79b1) >>> 0;

/** Unique. The names mix upper and lower case, and a quarter of them are not ASCII. */
export const nameOf = (id: number): string => `${cities[id % cities.length]} ${scramble(id).toString(36)}`;

export const termOf = (index: number): string => `term${scramble(index) % vocabulary}`;

export const range = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, index) => first + index);

/** Formatted in advance, because a client builds its rows while it is timed. */
const days = range(1, 365).map(day => new Date(Date.UTC(2026, 0, day)).toISOString().slice(0, 10));

export function orderRow(id: number): string {
  const placed = `${days[id % days.length]} 10:00:00`;
  const details = `{"n": ${id}, "tag": "t${id % 50}"}`;
  return `(${id}, ${id % customers}, '${nameOf(id)}', ${id % 10_000}.25, '${placed}', '${details}')`;
}

const articleRow = (id: number): string =>
  `(${id}, '${range(id * wordsInArticle, wordsInArticle)
    .map(termOf)
    .join(' ')}')`;

function inserts(target: string, count: number, row: (id: number) => string): string[] {
  const statements: string[] = [];
  for (let done = 0; done < count; done += rowsInStatement) {
    const ids = range(done + 1, Math.min(rowsInStatement, count - done));
    statements.push(`INSERT INTO ${target} VALUES ${ids.map(row).join()}`);
  }
  return statements;
}

const ordersLike = (table: string, dialect: Dialect, rows: number): string[] => [
  `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, customer INT, name VARCHAR(60), price DECIMAL(10, 2),
    placed DATETIME, details ${dialect === 'mysql' ? 'JSON' : 'TEXT'})`,
  ...inserts(table, rows, orderRow),
];

/** The statements that create and fill each table. */
export const tables = {
  orders: (dialect, size) => ordersLike('orders', dialect, size.tableRows),
  imported: dialect => ordersLike('imported', dialect, 0),
  dumped: (dialect, size) => ordersLike('dumped', dialect, size.resultRows),
  customers: () => [
    'CREATE TABLE customers (id INTEGER PRIMARY KEY, name VARCHAR(60))',
    ...inserts('customers', customers, id => `(${id - 1}, '${nameOf(id)}')`),
  ],
  events: () => ['CREATE TABLE events (id INTEGER PRIMARY KEY, note VARCHAR(60))'],
  files: () => ['CREATE TABLE files (id INTEGER PRIMARY KEY, body LONGBLOB)'],
  articles: (dialect, size) =>
    dialect === 'mysql'
      ? [
          'CREATE TABLE articles (id INTEGER PRIMARY KEY, body TEXT, FULLTEXT KEY (body))',
          ...inserts('articles', size.resultRows, articleRow),
        ]
      : [
          'CREATE VIRTUAL TABLE articles USING fts5(body)',
          ...inserts('articles (rowid, body)', size.resultRows, articleRow),
        ],
} satisfies Record<string, (dialect: Dialect, size: Size) => string[]>;

export const ordersSummary = (table: string): string =>
  `SELECT count(*), sum(customer), sum(price), sum(length(name)), max(placed) FROM ${table}`;
