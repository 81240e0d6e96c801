/**
 * Boots a Debian kernel under QEMU, without a network device, and gives access to archive directories on its
 * NFS mounts.
 */
import { execFileSync, spawn } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { buildSync } from 'esbuild';
import { FrameReader, writeFrame } from '../../src/archive/file/media-frames.ts';
import { reviveError } from '../../src/base/errors.ts';
import { endProcess } from '../../src/lab/local-process.ts';

const modules = 'virtio_pci virtio_blk virtio_console 9pnet_virtio 9p crc32c_generic ext4 nfsd nfsv3 nfsv4';

/** `kernel` is `ROOT/boot/vmlinuz-VERSION`, and its modules are below `ROOT/lib/modules`. */
function writeInitrd(kernel: string, directory: string): void {
  const root = join(directory, 'root');
  mkdirSync(join(root, 'modules'), { recursive: true });
  const place = ['-d', join(kernel, '../..'), '-S', basename(kernel).replace('vmlinuz-', '')];
  const needed = execFileSync('modprobe', [...place, '--show-depends', '-a', ...modules.split(' ')]);
  for (const [index, path] of [...new Set(String(needed).match(/(?<=^insmod )\S+/gm))].entries())
    copyFileSync(path, join(root, 'modules', `${100 + index}-${basename(path)}`));
  copyFileSync('/bin/busybox', join(root, 'busybox'));
  writeFileSync(join(root, 'init'), readFileSync(join(import.meta.dirname, 'init.sh')), { mode: 0o755 });
  writeFileSync(join(root, 'node-path'), process.execPath);
  const entryPoints = [join(import.meta.dirname, 'agent.ts')];
  buildSync({ entryPoints, outfile: join(root, 'agent.mjs'), bundle: true, format: 'esm', platform: 'node' });
  execFileSync('sh', ['-c', 'find . | busybox cpio -o -H newc > ../initrd'], { cwd: root });
}

export async function bootGuest(kernel: string, directory: string) {
  writeInitrd(kernel, directory);
  execFileSync('mkfs.ext4', ['-q', 'disk', '256M'], { cwd: directory });
  const devices = [
    '-nodefaults -display none -no-reboot -m 1024 -initrd initrd -serial file:console',
    '-drive file=disk,format=raw,if=virtio,cache=unsafe',
    '-virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap',
    '-device virtio-serial -chardev stdio,id=agent,signal=off -device virtserialport,chardev=agent',
  ].flatMap(line => line.split(' '));
  const qemu = spawn(
    'qemu-system-x86_64',
    [...devices, '-kernel', kernel, '-append', 'console=ttyS0 quiet panic=-1'],
    {
      cwd: directory,
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  );
  // The agent answers call 0 when it is ready.
  const calls = [Promise.withResolvers()];
  const answers = new FrameReader(({ id, value, error }, body) =>
    error === undefined ? calls[id].resolve(body ?? value) : calls[id].reject(reviveError(error)),
  );
  qemu.stdout.on('data', chunk => answers.push(chunk));
  qemu.on('exit', () => {
    const error = new Error(`The guest has ended:\n${readFileSync(join(directory, 'console'), 'utf8')}`);
    for (const { reject } of calls) reject(error);
  });
  await calls[0].promise;

  async function open(path: string) {
    const send = (call, parameters: unknown[], bytes?: Uint8Array) => {
      const id = calls.push(Promise.withResolvers()) - 1;
      writeFrame(qemu.stdin, { kind: 'call', id, directory: path, call, parameters }, bytes);
      return calls[id].promise;
    };
    await send('preflight', ['begin', true]);
    return {
      name: `file://${path}`,
      get: key => send('get', [key]),
      getRange: (key, start, length) => send('getRange', [key, start, length]),
      put: (key, bytes) => send('put', [key], bytes),
      putIfAbsent: (key, bytes) => send('putIfAbsent', [key], bytes),
      delete: key => send('delete', [key]),
      list: (prefix, options = {}) => send('list', [prefix, options]),
      seemsToExist: key => send('seemsToExist', [key]),
      close: () => Promise.resolve(),
    };
  }
  return { open, stop: () => endProcess(qemu) };
}
