/** The thread that owns one DuckDB file. Passes the server's requests to the loader and the query runner. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parentPort } from 'node:worker_threads';
import { DuckDBInstance, DuckDBTimestampTZValue } from '@duckdb/node-api';
import accessors from '@duckdb/node-api/lib/vectors/dataAccessors.js';
import { must } from '../../base/assert.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { errorMessage } from '../../tenant/worker-messages.ts';
import { aliveMs, spillFactor } from '../limits.ts';
import type { StoreOperations, StoreRequest, StoreResponse } from '../messages.ts';
import { Loader } from './loader.ts';
import { QueryRunner } from './query-runner.ts';
import { Snapshot } from './snapshot.ts';

// By default the binding drops U+FEFF from the start of a text, and prints times in the machine's zone.
Object.assign(accessors, { textDecoder: new TextDecoder('utf-8', { ignoreBOM: true }) });
DuckDBTimestampTZValue.timezoneOffsetInMinutes = 0;

const port = must(parentPort, 'this file runs in a thread');
const send = (response: StoreResponse): void => port.postMessage(response);

let store: { readonly loader: Loader; readonly queries: QueryRunner } | undefined;
let snapshot: Snapshot | undefined;

setInterval(() => send({ kind: 'alive' }), aliveMs);

port.on('message', (request: StoreRequest) => {
  const { id } = request;
  handle(request).then(
    value => request.kind === 'cancel' || send({ kind: 'response', id, value }),
    (cause: unknown) => {
      const error = isSurvivable(cause)
        ? cause
        : new ObError('OBS_COLUMNSTORE_FAILED', { why: String(cause) });
      send({ kind: 'failure', id, error: errorMessage(error) });
    },
  );
});

async function handle(request: StoreRequest): Promise<unknown> {
  if (request.kind === 'open') return open(request.body);
  const { loader, queries } = must(store, 'an open store');
  switch (request.kind) {
    case 'snapshot':
      snapshot?.close();
      snapshot = new Snapshot(request.body.path);
      return null;
    case 'apply':
      return loader.apply(must(snapshot, 'the snapshot of a batch'), request.body);
    case 'query':
      return queries.run(request.id, request.body);
    case 'cancel':
      return queries.cancel(request.id);
  }
}

async function open({ directory, memoryBytes, threads }: StoreOperations['open']['request']): Promise<null> {
  const spill = join(directory, 'spill');
  rmSync(spill, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const instance = await DuckDBInstance.create(join(directory, 'columnstore.duckdb'), {
    threads: String(threads),
    memory_limit: `${memoryBytes}B`,
    temp_directory: spill,
    max_temp_directory_size: `${memoryBytes * spillFactor}B`,
    autoinstall_known_extensions: 'false',
    autoload_known_extensions: 'false',
    allow_community_extensions: 'false',
    allow_persistent_secrets: 'false',
  });
  const connection = await instance.connect();
  await connection.run(
    "SET GLOBAL TimeZone = 'UTC'; SET enable_external_access = false; SET lock_configuration = true",
  );
  const loader = await Loader.open(connection);
  store = { loader, queries: new QueryRunner(instance, memoryBytes, () => loader.unavailable) };
  return null;
}
