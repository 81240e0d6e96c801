/**
 * Converts vector indexes between libSQL's form and a tenant's. libSQL keeps a graph for each in the table
 * `INDEX_shadow`, and its settings in one more table. A tenant scans instead and would let the graph go
 * stale, so an adoption drops those tables, and an export builds them.
 */
import type { Database } from 'better-sqlite3';
import type { Cell } from '../../base/cell.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { distance } from '../../builtins/vectors/distance.ts';
import { registerVectorFunctions } from '../../builtins/vectors/functions.ts';
import { type VectorIndex, vectorIndexesOf, vectorIndexOf } from '../../builtins/vectors/index-definition.ts';
import {
  converted,
  dataBytesOf,
  elementsOf,
  type Vector,
  vectorOf,
  type VectorType,
  vectorTypes,
} from '../../builtins/vectors/vector.ts';
import { editSchema, schemaOf } from './closed-database.ts';
import { neighbourGraph } from './neighbour-graph.ts';

const settingsTable = 'libsql_vector_meta_shadow';
const graphTableOf = (index: string): string => doubleQuoted(`${index}_shadow`);

/** Every edge holds a copy of a vector, so these keep a graph at ten times the size of its vectors. */
const edgesMax = 32;
const compressedFromDimensions = 128;
/** Bytes that describe a node, and each of its edges. */
const headerBytes = 16;

/** Returns false if a table of the application has the graph's name. */
function dropGraph(database: Database, index: string): boolean {
  const columns = database.prepare('SELECT name FROM pragma_table_info(?)').pluck().all(`${index}_shadow`);
  if (columns.length === 0) return true;
  if (!/^(rowid,)?index_key,data$/.test(columns.join())) return false;
  database.exec(`DROP TABLE ${graphTableOf(index)}`);
  return true;
}

/** Throws OBS_ADOPT_UNSUPPORTED. */
export function adoptVectorIndexes(copy: Database, source: string): void {
  registerVectorFunctions(copy);
  for (const { type, name, sql } of schemaOf(copy)) {
    try {
      const index = vectorIndexOf(copy, sql);
      if (index === undefined) continue;
      dropGraph(copy, name);
      // libSQL leaves the index itself empty.
      editSchema(copy, [{ type, name, sql: index.tenantSql }]);
      copy.exec(`REINDEX main.${doubleQuoted(name)}`);
    } catch (error) {
      if (!isObError(error)) throw error;
      throw new ObError(
        'OBS_ADOPT_UNSUPPORTED',
        { path: source, objects: `index ${name} (${error.message})` },
        error,
      );
    }
  }
  if (!schemaOf(copy).some(({ name }) => name === settingsTable)) return;
  // libSQL's DROP INDEX can leave a graph behind.
  for (const name of copy.prepare<[], string>(`SELECT name FROM ${settingsTable}`).pluck().all())
    dropGraph(copy, name);
  copy.exec(`DROP TABLE ${settingsTable}`);
}

/** Call last: afterwards only libSQL can write to the indexed tables. Returns warnings. */
export function exportVectorIndexes(database: Database): string[] {
  const indexes = vectorIndexesOf(database);
  if (indexes.length === 0) return [];
  registerVectorFunctions(database);
  const warnings = database.transaction(() => {
    database.exec(`DROP TABLE IF EXISTS ${settingsTable};
      CREATE TABLE ${settingsTable} (name TEXT PRIMARY KEY, metadata BLOB) WITHOUT ROWID`);
    return indexes.flatMap(index => {
      if (!dropGraph(database, index.name))
        return `libSQL cannot use the vector index ${index.name}, because it needs the name of the table ${index.name}_shadow. Rename that table, and export again`;
      writeGraph(database, index);
      // libSQL's VACUUM fails unless the index comes after its graph in the schema.
      database.exec(`DROP INDEX ${doubleQuoted(index.name)}; ${index.tenantSql}`);
      return [];
    });
  })();
  editSchema(
    database,
    indexes.map(({ name, libsqlSql }) => ({ type: 'index', name, sql: libsqlSql })),
  );
  return warnings;
}

function edgeTypeOf({ type, dimensions, options }: VectorIndex): VectorType {
  const chosen = options.get('compress_neighbors') as keyof typeof vectorTypes | undefined;
  if (chosen !== undefined) return vectorTypes[chosen];
  return dimensions < compressedFromDimensions || type === vectorTypes.float1bit ? type : vectorTypes.float8;
}

/**
 * A node has its rowid, the number of its edges, its vector, the vectors of its neighbours, and for each of
 * them a distance and a rowid.
 */
function writeGraph(database: Database, index: VectorIndex): void {
  const [column, key, graphTable] = [
    doubleQuoted(index.column),
    doubleQuoted(index.key.name),
    graphTableOf(index.name),
  ];
  const rows = database
    .prepare<[], [Cell, Cell]>(
      `SELECT ${key}, ${column} FROM ${doubleQuoted(index.table)} WHERE ${column} NOT NULL AND (${index.where ?? 1}) ORDER BY 1`,
    )
    .raw()
    .safeIntegers()
    .all();
  const edgeType = edgeTypeOf(index);
  const nodes = rows.map(([id, value], at) => {
    const vector = vectorOf(value);
    const rowid = index.key.isInteger && typeof id === 'bigint' ? id : BigInt(at + 1);
    return { id, rowid, vector, asEdge: converted(vector, edgeType).data };
  });
  const degree = Math.min(edgesMax, Math.max(2, Number(index.options.get('max_neighbors') ?? edgesMax)));
  const edgeBytes = dataBytesOf({ type: edgeType, dimensions: index.dimensions });
  const edgesAt = headerBytes + dataBytesOf(index);
  // libSQL multiplies a size of up to 128, and derives the room for edges from the size.
  const nodeBytes = Math.max(256, edgesAt + degree * (edgeBytes + headerBytes));
  const linksAt = edgesAt + Math.floor((nodeBytes - edgesAt) / (edgeBytes + headerBytes)) * edgeBytes;

  database.exec(
    index.key.isInteger
      ? `CREATE TABLE ${graphTable} (index_key INTEGER, data BLOB, PRIMARY KEY (index_key))`
      : `CREATE TABLE ${graphTable} (rowid INTEGER PRIMARY KEY, index_key, data BLOB, UNIQUE (index_key))`,
  );
  const rowidName = index.key.isInteger ? 'index_key' : 'rowid';
  database.exec(`CREATE INDEX ${doubleQuoted(`${index.name}_shadow_idx`)} ON ${graphTable} (${rowidName})`);
  const insert = database.prepare(`INSERT INTO ${graphTable} (index_key, data) VALUES (?, ?)`);
  const graph = neighbourGraph(
    nodes.length,
    degree,
    measureOf(
      index,
      nodes.map(({ vector }) => vector),
    ),
  );
  for (const [at, { id, rowid, vector }] of nodes.entries()) {
    const edges = graph[at] ?? [];
    const node = Buffer.alloc(nodeBytes);
    node.writeBigInt64LE(rowid);
    node.writeUInt16LE(edges.length, 8);
    node.set(vector.data, headerBytes);
    for (const [place, edge] of edges.entries()) {
      const neighbour = nodes[edge.to] as (typeof nodes)[number];
      node.set(neighbour.asEdge, edgesAt + place * edgeBytes);
      node.writeFloatLE(edge.distance, linksAt + place * headerBytes + 4);
      node.writeBigInt64LE(neighbour.rowid, linksAt + place * headerBytes + 8);
    }
    insert.run(id, node);
  }
  database
    .prepare(`INSERT INTO ${settingsTable} VALUES (?, ?)`)
    .run(index.name, settingsOf(index, nodeBytes, edgeType));
}

/** The index's distance. The graph needs millions of them, so it does without libSQL's order of rounding. */
function measureOf(
  { type, metric }: VectorIndex,
  vectors: readonly Vector[],
): (a: number, b: number) => number {
  if (type === vectorTypes.float1bit)
    return (a, b) => distance(metric, vectors[a] as Vector, vectors[b] as Vector);
  const points = vectors.map(vector => elementsOf(converted(vector, vectorTypes.float32)));
  const dot = (a: number, b: number): number => {
    const x = points[a] as Float32Array;
    const y = points[b] as Float32Array;
    let even = 0;
    let odd = 0;
    let at = 1;
    for (; at < x.length; at += 2) {
      even += (x[at - 1] as number) * (y[at - 1] as number);
      odd += (x[at] as number) * (y[at] as number);
    }
    return even + odd + (at === x.length ? (x[at - 1] as number) * (y[at - 1] as number) : 0);
  };
  const squares = points.map((_, at) => dot(at, at));
  return (a, b) => {
    const [aa, bb, ab] = [squares[a] as number, squares[b] as number, dot(a, b)];
    const found = metric === 'l2' ? Math.sqrt(Math.max(0, aa + bb - 2 * ab)) : 1 - ab / Math.sqrt(aa * bb);
    return Number.isNaN(found) ? Number.POSITIVE_INFINITY : Math.max(0, found);
  };
}

/** Each setting is a byte with its number, and eight with its value. */
function settingsOf(
  { type, dimensions, metric, options }: VectorIndex,
  nodeBytes: number,
  edgeType: VectorType,
): Buffer {
  const [format, diskAnn] = [3, 1];
  const alphaBits = new BigUint64Array(Float64Array.of(Number(options.get('alpha')) || 1.2).buffer)[0] ?? 0n;
  const settings = Object.entries({
    1: format,
    2: diskAnn,
    3: type,
    4: dimensions,
    5: metric === 'l2' ? 2 : 1,
    6: nodeBytes,
    7: alphaBits,
    8: options.get('insert_l') ?? 70,
    9: options.get('search_l') ?? 200,
    11: edgeType,
  });
  return Buffer.concat(
    settings.flatMap(([number, value]) => [
      Uint8Array.of(Number(number)),
      new Uint8Array(BigUint64Array.of(BigInt(value)).buffer),
    ]),
  );
}
