/**
 * The shape of the messages between the server and a worker. A frame (`frames.ts`) has a cost for each object
 * and property name, on both sides, and a statement pays it twice. The messages of every statement (a read, a
 * repeated write, small results and redo bodies) are therefore flattened into plain values in one array. Any
 * other message is an unchanged element of that array.
 *
 * Preserves the order of requests and of replies. Decoding returns what was encoded, except that equal column
 * lists arrive as one object, so that the front-end can cache what it derives from them.
 */
import type { Cell, Column } from '../base/cell.ts';
import type { TenantUsage } from '../base/tenant-usage.ts';
import type { DoneResult, StatementResult } from './engine.ts';
import { columnListsKeptMax, columnListTextMax, fastRowsMax } from './limits.ts';
import type {
  Statement,
  WorkerMessage,
  WorkerReply,
  WorkerRequest,
  RepeatedWrite,
} from './worker-messages.ts';

export type FlatMessage = readonly unknown[];

type Reply<Kind extends WorkerReply['kind']> = Extract<WorkerReply, { kind: Kind }>;
type Request<Kind extends WorkerRequest['kind']> = Extract<WorkerRequest, { kind: Kind }>;
type Rows = Extract<StatementResult, { kind: 'rows' }>;

/** Requires the optional fields too, so that a new field cannot be forgotten here. */
type Whole<Fields> = { [Name in keyof Required<Fields>]: Fields[Name] };

/** A mark precedes the values of each flattened request or reply. Unflattened objects have none. */
const mark = { writes: 1, captured: 2, written: 3, read: 4, step: 5, rows: 6, done: 7, busy: 8 } as const;

export function flattenRequests(requests: readonly WorkerRequest[]): FlatMessage {
  const flat: unknown[] = [];
  for (const request of requests) {
    if (request.kind === 'writes') pushWrites(flat, request);
    else if (request.kind === 'read') {
      flat.push(mark.read, request.id, request.tenant, request.mayLeave);
      pushStatement(flat, request.statement);
    } else if (request.kind === 'step') {
      flat.push(mark.step, request.id, request.tenant, request.session, request.hidesRowid, request.chain);
      pushStatement(flat, request.statement);
    } else flat.push(request);
  }
  return flat;
}

export function unflattenRequests(flat: FlatMessage): WorkerRequest[] {
  const values = new Values(flat);
  const requests: WorkerRequest[] = [];
  while (!values.ended) {
    const first = values.next();
    if (first === mark.writes) requests.push(readWrites(values));
    else if (first === mark.read) requests.push(readRead(values));
    else requests.push(first === mark.step ? readStep(values) : (first as WorkerRequest));
  }
  return requests;
}

export function flattenReplies({ finished, replies }: WorkerMessage): FlatMessage {
  const flat: unknown[] = [finished];
  for (const reply of replies) {
    if (reply.kind === 'written') pushWritten(flat, reply);
    else if (reply.kind === 'answer' && isSmallResult(reply.value)) pushRows(flat, reply, reply.value);
    else if (reply.kind === 'answer' && isPlainDone(reply.value)) pushDone(flat, reply, reply.value);
    else if (reply.kind === 'captured') pushCaptured(flat, reply);
    else if (reply.kind === 'busy') flat.push(mark.busy, reply.tenant, reply.ms);
    else flat.push(reply);
  }
  return flat;
}

export function unflattenReplies(flat: FlatMessage): WorkerMessage {
  const values = new Values(flat);
  const finished = values.next() as boolean;
  const replies: WorkerReply[] = [];
  while (!values.ended) {
    const first = values.next();
    if (first === mark.captured) replies.push(readCaptured(values));
    else if (first === mark.rows) replies.push(readRows(values));
    else if (first === mark.busy)
      replies.push({ kind: 'busy', tenant: values.number(), ms: values.number() });
    else if (first === mark.done) replies.push(readDone(values));
    else replies.push(first === mark.written ? readWritten(values) : (first as WorkerReply));
  }
  return { finished, replies };
}

function pushWrites(flat: unknown[], write: RepeatedWrite): void {
  flat.push(mark.writes, write.tenant, write.bytes, write.sql);
  flat.push(
    write.rowsMax,
    write.internal,
    write.foreignKeys,
    write.pragmas,
    write.plannedFor,
    write.requestIds,
  );
  pushList(flat, write.ids);
  pushList(flat, write.parameters);
}

const readWrites = (values: Values): RepeatedWrite => ({
  kind: 'writes',
  tenant: values.number(),
  bytes: values.number(),
  sql: values.next() as string,
  rowsMax: values.number(),
  internal: values.next() as boolean,
  foreignKeys: values.next() as boolean,
  pragmas: values.next() as RepeatedWrite['pragmas'],
  plannedFor: values.next() as RepeatedWrite['plannedFor'],
  requestIds: values.next() as RepeatedWrite['requestIds'],
  ids: values.list() as number[],
  parameters: values.list() as Cell[],
});

function pushStatement(flat: unknown[], statement: Statement): void {
  flat.push(statement.sql, statement.rowsMax, statement.internal, statement.bytesMax, statement.requestId);
  flat.push(statement.pragmas, statement.plannedFor);
  pushList(flat, statement.parameters);
}

const readStatement = (values: Values): Whole<Statement> => ({
  sql: values.next() as string,
  rowsMax: values.number(),
  internal: values.next() as boolean,
  bytesMax: values.next() as Statement['bytesMax'],
  requestId: values.next() as Statement['requestId'],
  pragmas: values.next() as Statement['pragmas'],
  plannedFor: values.next() as Statement['plannedFor'],
  parameters: values.list() as Cell[],
});

const readRead = (values: Values): Whole<Request<'read'>> => ({
  kind: 'read',
  id: values.number(),
  tenant: values.number(),
  mayLeave: values.next() as boolean,
  statement: readStatement(values),
});

const readStep = (values: Values): Whole<Request<'step'>> => ({
  kind: 'step',
  id: values.number(),
  tenant: values.number(),
  session: values.number(),
  hidesRowid: values.next() as boolean | undefined,
  chain: values.next() as Request<'step'>['chain'],
  statement: readStatement(values),
});

function isSmallResult(value: unknown): value is Rows {
  const result = value as StatementResult | null;
  return (
    result?.kind === 'rows' &&
    result.warnings === undefined &&
    result.realColumns === undefined &&
    result.written === undefined &&
    result.heldAs === undefined &&
    result.rows.length <= fastRowsMax
  );
}

/** The result of a write that has only its counts. */
export function isPlainDone(value: unknown): value is DoneResult {
  const result = value as StatementResult | null;
  return result?.kind === 'done' && !result.remembered && !result.rowid && !result.warnings;
}

function pushDone(flat: unknown[], { id, tenant, sequence }: Reply<'answer'>, result: DoneResult): void {
  flat.push(mark.done, id, tenant, sequence, result.changes, result.lastInsertRowid);
}

const readDone = (values: Values): Reply<'answer'> => ({
  kind: 'answer',
  id: values.number(),
  tenant: values.number(),
  sequence: values.number(),
  value: { kind: 'done', changes: values.number(), lastInsertRowid: values.next() as number | bigint },
});

/** The worker's cache. A prepared statement always returns the same column list object. */
const textsOfColumns = new WeakMap<readonly Column[], string>();
/** The server's cache. */
const columnsOfTexts = new Map<string, readonly Column[]>();

function pushRows(flat: unknown[], { id, tenant, sequence }: Reply<'answer'>, { columns, rows }: Rows): void {
  let text = textsOfColumns.get(columns);
  if (text === undefined) {
    text = JSON.stringify(columns);
    textsOfColumns.set(columns, text);
  }
  flat.push(mark.rows, id, tenant, sequence, text, rows.length, rows[0]?.length);
  for (const row of rows) for (const cell of row) flat.push(cell);
}

function readRows(values: Values): Reply<'answer'> {
  const id = values.number();
  const tenant = values.number();
  const sequence = values.number();
  const columns = columnsOf(values.next() as string);
  const count = values.number();
  const width = values.number();
  const rows: Cell[][] = [];
  while (rows.length < count) rows.push(values.take(width) as Cell[]);
  return { kind: 'answer', id, tenant, sequence, value: { kind: 'rows', columns, rows } };
}

function columnsOf(text: string): readonly Column[] {
  const known = columnsOfTexts.get(text);
  if (known !== undefined) return known;
  const columns = JSON.parse(text) as readonly Column[];
  if (columnsOfTexts.size >= columnListsKeptMax) columnsOfTexts.clear();
  if (text.length <= columnListTextMax) columnsOfTexts.set(text, columns);
  return columns;
}

function pushCaptured(flat: unknown[], { tenant, sequence, body, bytes, storage }: Reply<'captured'>): void {
  flat.push(mark.captured, tenant, sequence, body, bytes);
  flat.push(
    storage.pageBytes,
    storage.databasePages,
    storage.walBytes,
    storage.walSalt,
    storage.usage,
    storage.mayHaveOutcomeRows,
  );
}

const readCaptured = (values: Values): Reply<'captured'> => ({
  kind: 'captured',
  tenant: values.number(),
  sequence: values.number(),
  body: values.next() as Reply<'captured'>['body'],
  bytes: values.number(),
  storage: {
    pageBytes: values.number(),
    databasePages: values.number(),
    walBytes: values.number(),
    walSalt: values.next() as number | undefined,
    usage: values.next() as TenantUsage | undefined,
    mayHaveOutcomeRows: values.next() as boolean | undefined,
  },
});

function pushWritten(flat: unknown[], { tenant, sequence, ids, changes, rowids }: Reply<'written'>): void {
  flat.push(mark.written, tenant, sequence);
  pushList(flat, ids);
  pushList(flat, changes);
  pushList(flat, rowids);
}

const readWritten = (values: Values): Reply<'written'> => ({
  kind: 'written',
  tenant: values.number(),
  sequence: values.number(),
  ids: values.list() as number[],
  changes: values.list() as number[],
  rowids: values.list() as (number | bigint)[],
});

/** Avoids a spread, because a repeated write may have more parameters than a call accepts. */
function pushList(flat: unknown[], list: readonly unknown[]): void {
  flat.push(list.length);
  for (const value of list) flat.push(value);
}

/** Reads a flat message in order. It validates nothing, since both ends are the same program. */
class Values {
  readonly #flat: FlatMessage;
  #at = 0;

  constructor(flat: FlatMessage) {
    this.#flat = flat;
  }

  get ended(): boolean {
    return this.#at >= this.#flat.length;
  }

  next(): unknown {
    return this.#flat[this.#at++];
  }

  number(): number {
    return this.next() as number;
  }

  list(): unknown[] {
    return this.take(this.number());
  }

  take(length: number): unknown[] {
    this.#at += length;
    return this.#flat.slice(this.#at - length, this.#at);
  }
}
