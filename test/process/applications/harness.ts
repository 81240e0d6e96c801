/** What the tests of real applications share: the database that they get, and ways to run their programs. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';

export interface Deployment {
  /** The proxy's port on 127.0.0.1. */
  readonly port: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  /** An empty temporary directory. */
  readonly directory: string;
  readonly switchOver: () => Promise<void>;
}

export const scriptPath = (name: string): string => join(import.meta.dirname, name);

/** PHP cannot open a URL with these. */
const offline = [
  '-d',
  'allow_url_fopen=0',
  '-d',
  'disable_functions=curl_exec,curl_multi_exec,fsockopen,stream_socket_client,mail',
];

export async function php(args: readonly string[], env: NodeJS.ProcessEnv = {}, input = ''): Promise<string> {
  const running = promisify(execFile)('php', [...offline, ...args], { env: { ...process.env, ...env } });
  running.child.stdin?.end(input);
  const { stdout } = await running.catch((error: Error & { stdout: string }) =>
    expect.fail(error.message + error.stdout),
  );
  return stdout;
}

/**
 * PHP's built-in server until the test ends, and a browser that keeps its cookies. A request fails on a
 * status from 400 on.
 */
export async function servePhp(root: string, env: NodeJS.ProcessEnv = {}) {
  const args = [...offline, '-d', 'opcache.enable_cli=1', '-S', '127.0.0.1:0', '-t', root];
  const server = spawn('php', args, { env: { ...process.env, ...env }, stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void server.kill('SIGKILL'));
  const [banner] = (await once(createInterface(server.stderr), 'line')) as [string];
  const origin = /http:\/\/127\.0\.0\.1:\d+/.exec(banner)?.[0] ?? expect.fail(banner);
  const cookies = new Map<string, string>();
  async function request(path: string, form?: Record<string, string>): Promise<string> {
    const response = await fetch(origin + path, {
      redirect: 'manual',
      headers: { cookie: [...cookies.values()].join('; ') },
      ...(form === undefined ? {} : { method: 'POST', body: new URLSearchParams(form) }),
    });
    for (const cookie of response.headers.getSetCookie())
      cookies.set(cookie.split('=')[0] ?? '', cookie.split(';')[0] ?? '');
    const text = await response.text();
    expect(response.status, `${path}: ${text.slice(-2000)}`).toBeLessThan(400);
    return text;
  }
  return { origin, request };
}

/** Repeats `work` from before a switchover until after it. */
export async function duringSwitchover(
  { switchOver }: Deployment,
  work: (round: number) => Promise<unknown>,
): Promise<number> {
  let [isDone, rounds] = [false, 0];
  await work(rounds++);
  const switching = switchOver().finally(() => (isDone = true));
  const working = async (): Promise<void> => {
    do await work(rounds++);
    while (!isDone);
    await work(rounds++);
  };
  await Promise.all([switching, working()]);
  return rounds;
}

/**
 * Runs a script that keeps its connection through a switchover: it prints `switch over`, and waits for a
 * line. Returns its other output.
 */
export async function runAcrossSwitchover(
  program: string,
  script: string,
  deployment: Deployment,
): Promise<string[]> {
  const { port, user, password, database, directory } = deployment;
  const env = {
    ...process.env,
    DB_PORT: String(port),
    DB_USER: user,
    DB_PASSWORD: password,
    DB_NAME: database,
  };
  const child = spawn(program, [scriptPath(script)], { cwd: directory, env });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [closed, lines] = [once(child, 'close'), [] as string[]];
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  for await (const line of createInterface(child.stdout)) {
    lines.push(line);
    if (line !== 'switch over') continue;
    await deployment.switchOver();
    child.stdin.write('\n');
  }
  expect((await closed)[0], errors).toBe(0);
  expect(errors).toBe('');
  return lines;
}
