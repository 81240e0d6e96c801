/**
 * Runs the real command line against a simulated server. Only the HTTP exchange is replaced. The command line
 * uses the console and the exit code of the process, so commands must run one at a time.
 */
import { type OperationName, operations, runOperation } from '../../../src/api/operations.ts';
import type { Progress } from '../../../src/api/tenant-types.ts';
import { isObError, ObError, reviveError } from '../../../src/base/errors.ts';
import { scn } from '../../../src/base/scalars.ts';
import { CliCommand } from '../../../src/cli/cli-command.ts';
import { addEveryCommand } from '../../../src/cli/every-command.ts';
import { ApiClient } from '../../../src/client/api-client.ts';
import type { Serving } from './server.ts';

export interface CommandResult {
  readonly exitCode: number;
  /** Holds both standard output and standard error. */
  readonly output: string;
}

const unreachable = (): Error =>
  new ObError('OBS_API_UNREACHABLE', { url: 'simulated', why: 'ECONNREFUSED' });

/** Throws if the command line does not accept the words. */
export async function runCommand(serving: Serving, words: readonly string[]): Promise<CommandResult> {
  const { clusterName, siteId, siteNames, clock } = serving.parts.host;
  const server = {
    sqlAddress: '127.0.0.1:2881',
    pid: 4711,
    time: clock.wall(),
    proxies: serving.parts.control.proxies.list(),
  };
  Object.assign(ApiClient.prototype, {
    about: () =>
      Promise.resolve({ state: 'SERVING', clusterName, siteId, siteNames: siteNames.all(), ...server }),
    call: (name: OperationName, input: unknown, progress?: Progress) => call(serving, name, input, progress),
    ...fileTransfers(serving),
  });
  Object.assign(process.env, { OBSTANDBY_TOKEN: 'unused', OBSTANDBY_PASSWORD: 'secret' });
  const program = new CliCommand('obstandby').exitOverride();
  addEveryCommand(program);
  const lines: string[] = [];
  const { log, error } = console;
  console.log = console.error = (line: string) => lines.push(line);
  try {
    await program.parseAsync([...words, '--server', 'simulated'], { from: 'user' });
    return { exitCode: Number(process.exitCode), output: lines.join('\n') };
  } finally {
    Object.assign(console, { log, error });
    process.exitCode = 0;
  }
}

function fileTransfers({ process, parts: { transfers } }: Serving): Partial<ApiClient> {
  const unknown = (verb: string) => () => new ObError('OBS_API_OUTCOME_UNKNOWN', { verb });
  const uploadLost = () => new ObError('OBS_ADOPT_UPLOAD', { why: 'the connection was lost' });
  const request = async <Result>(start: () => Promise<Result>, lost: () => Error): Promise<Result> => {
    if (!process.isAlive) throw unreachable();
    return process.serve(start(), lost);
  };
  return {
    beginUpload: bytes => request(() => transfers.staging.beginUpload(bytes), unknown('uploads')),
    uploadChunk: (...chunk) => request(() => transfers.staging.append(...chunk), uploadLost),
    async download(name, untilScn, warn) {
      const until = untilScn === undefined ? null : scn(untilScn);
      const caller = { via: 'token', name: 'simulated', from: '' } as const;
      const exported = await request(
        () => transfers.openExport(name, until, caller, true),
        unknown('export'),
      );
      await using file = exported.file;
      if (exported.warning !== null) warn(exported.warning);
      return ReadableStream.from([await file.readFile()]);
    },
  };
}

/** One API call. Results and errors pass through JSON, as they do over HTTP. */
export async function call(
  { process, parts }: Serving,
  name: OperationName,
  input: unknown,
  progress: Progress = () => {},
): Promise<unknown> {
  if (!process.isAlive) throw unreachable();
  const running = runOperation(parts.control.operations, name, operations[name].input.parse(input), progress);
  try {
    const value = await process.serve(running, () => new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: name }));
    return JSON.parse(JSON.stringify(value ?? null));
  } catch (error) {
    if (!isObError(error)) throw new ObError('OBS_BUG', { what: (error as Error).stack ?? String(error) });
    throw reviveError(JSON.parse(JSON.stringify(error)));
  }
}
