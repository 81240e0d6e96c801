/**
 * A half-failed mount, made by wrapping Node's file system calls. The product's own code therefore meets the
 * errors of the operating system, at the calls where a real mount would give them.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import fs from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { pooledCalls } from '../../../src/archive/file/file-calls.ts';
import { standInOf, type View } from './store-views.ts';

interface Mount extends View {
  readonly root: string;
}

type Call = (...parameters: unknown[]) => unknown;

const reading = 'access lstat opendir readFile readdir stat statfs'.split(' ');
const changing = 'chmod link mkdir rename rm rmdir truncate unlink utimes writeFile'.split(' ');
const texts = {
  EACCES: 'permission denied',
  EROFS: 'read-only file system',
  ENOSPC: 'no space left on device',
};

const current = new AsyncLocalStorage<Mount>();
let isInstalled = false;

/** The file system calls of `work` below `root` behave as the view says. */
export function onMount<Result>(root: string, view: View, work: () => Result): Result {
  if (!isInstalled) install();
  return current.run({ ...view, root }, work);
}

const failure = (code: keyof typeof texts, call: string): Error =>
  Object.assign(new Error(`${code}: ${texts[code]}, ${call}`), { code });

const isOn = ({ root }: Mount, path: unknown): path is string =>
  typeof path === 'string' && (path === root || path.startsWith(`${root}/`));

const statOf = (path: string) => current.exit(() => fs.lstatSync(path, { throwIfNoEntry: false }));

function takeRoom(mount: Mount | undefined, bytes: number, call: string): void {
  if (mount?.state === 'full' && !mount.room.take(bytes)) throw failure('ENOSPC', call);
}

/** Throws the error of the call, or returns its parameters with the paths that are really used. */
function admit(mount: Mount, name: string, parameters: unknown[]): unknown[] {
  const { root, state, room } = mount;
  const [path, second] = parameters as [string, unknown];
  const call = `${name} '${path}'`;
  const isChange =
    name === 'open'
      ? /[wa+]/.test(String(second))
      : changing.includes(name) && !(name === 'mkdir' && statOf(path) !== undefined);
  // The attributes of a directory need only the permissions of its parent.
  if (state === 'denied' && !(path === root && /stat/.test(name))) throw failure('EACCES', call);
  if (state === 'read-only' && isChange) throw failure('EROFS', call);
  if (name === 'mkdir' && isChange) takeRoom(mount, 1, call);
  if (name === 'writeFile') takeRoom(mount, (second as string).length, call);
  if (state === 'full' && /^(unlink|rename|rmdir)$/.test(name)) {
    const removed = statOf(name === 'rename' ? String(second) : path);
    if (removed?.isFile() === true && removed.nlink === 1) room.free(removed.size);
  }
  const standIn = standInOf(state);
  if (standIn === undefined) return parameters;
  return parameters.map(each => (isOn(mount, each) ? each.replace(root, `${root}.${standIn}`) : each));
}

/** `mkdir` returns a path, and `open` a file whose writes need room. */
function shown(mount: Mount, result: unknown): unknown {
  if (typeof result === 'string') return result.replace(`${mount.root}.${mount.state}`, mount.root);
  if (mount.state !== 'full' || !(result instanceof Object) || !('fd' in result)) return result;
  const write = (result as FileHandle).write.bind(result);
  return Object.assign(result, {
    async write(bytes: Uint8Array, at = 0) {
      takeRoom(mount, bytes.length - at, 'write');
      return write(bytes, at);
    },
  });
}

function install(): void {
  isInstalled = true;
  const [direct, promised] = [fs, fs.promises] as unknown as [Record<string, Call>, Record<string, Call>];
  const mountOf = (path: unknown): Mount | undefined => {
    const mount = current.getStore();
    return mount !== undefined && isOn(mount, path) ? mount : undefined;
  };
  for (const name of ['open', ...reading, ...changing]) {
    const [now, later] = [direct[`${name}Sync`], promised[name]] as [Call, Call];
    direct[`${name}Sync`] = (...all) => {
      const mount = mountOf(all[0]);
      return mount === undefined ? now(...all) : shown(mount, now(...admit(mount, name, all)));
    };
    const onFailed = async (mount: Mount, all: unknown[]) =>
      shown(mount, await later(...admit(mount, name, all)));
    promised[name] = (...all) => {
      const mount = mountOf(all[0]);
      return mount === undefined ? later(...all) : onFailed(mount, all);
    };
    if (name in pooledCalls) Object.assign(pooledCalls, { [name]: promised[name] });
  }
  const write = direct['writeSync'] as Call;
  direct['writeSync'] = (...all) => {
    takeRoom(current.getStore(), (all[1] as Uint8Array).length, 'write');
    return write(...all);
  };
  syncBuiltinESMExports();
}
