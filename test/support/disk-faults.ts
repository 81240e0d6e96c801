/**
 * Loaded into a real server with `--import`, to make its disk fail. The test writes a plan to the file that
 * OBS_DISK_FAULTS names, and may replace it while the server runs.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { nodeDisk } from '../../src/platform/disk.ts';

export interface DiskFaults {
  /** The process is killed before this many more changes of the disk have been made. */
  readonly killAtChange?: number;
  readonly freeBytes?: number;
  /** Changes of paths that contain this text fail with ENOSPC. */
  readonly fullAt?: string;
}

/** The environment of a server that follows the plan at `path`. */
export const withDiskFaults = (path: string): NodeJS.ProcessEnv => ({
  ...process.env,
  NODE_OPTIONS: `--import ${import.meta.url}`,
  OBS_DISK_FAULTS: path,
});

export const planDiskFaults = (path: string, plan: DiskFaults): void =>
  writeFileSync(path, JSON.stringify(plan));

function install(planPath: string): void {
  const plan = (): DiskFaults =>
    existsSync(planPath) ? JSON.parse(readFileSync(planPath, 'utf8') || '{}') : {};
  let changes = 0;
  const beforeChange = (path: string): void => {
    const { killAtChange, fullAt } = plan();
    if (killAtChange !== undefined && ++changes >= killAtChange) {
      rmSync(planPath);
      process.kill(process.pid, 'SIGKILL');
    }
    if (fullAt !== undefined && path.includes(fullAt))
      throw Object.assign(new Error(`ENOSPC: no space left on device, '${path}'`), { code: 'ENOSPC' });
  };
  const watch = (owner, methods: readonly string[]): void => {
    for (const name of methods) {
      const original = owner[name].bind(owner);
      owner[name] = async (...given) => {
        beforeChange(owner.path ?? given.filter(each => typeof each === 'string').join(' '));
        return original(...given);
      };
    }
  };
  const { open, freeBytes } = { ...nodeDisk };
  watch(nodeDisk, ['replaceFile', 'remove', 'rename', 'makeDirectory', 'removeDirectory']);
  nodeDisk.freeBytes = async path => plan().freeBytes ?? freeBytes(path);
  nodeDisk.open = async (path, options) => {
    if (options.create) beforeChange(path);
    const file = await open(path, options);
    watch(file, ['write', 'writeDurable', 'truncate']);
    return file;
  };
}

const planPath = process.env['OBS_DISK_FAULTS'];
if (planPath !== undefined && isMainThread) install(planPath);
