/**
 * Finds the mount that a path is on, from the kernel's mount table. A call to the file system itself may hang
 * forever if the server behind the mount is down.
 */
import { readFileSync } from 'node:fs';

/** `/` if there is no mount table. Links are not followed, because that would access the file system. */
export function mountPointOf(path: string): string {
  let table: string;
  try {
    table = readFileSync('/proc/self/mountinfo', 'utf8');
  } catch {
    return '/';
  }
  return deepestMount(table, path);
}

export function deepestMount(table: string, path: string): string {
  let deepest = '/';
  for (const line of table.split('\n')) {
    const point = (line.split(' ')[4] ?? '').replaceAll(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    const holds = path === point || path.startsWith(`${point}/`);
    if (holds && point.length > deepest.length) deepest = point;
  }
  return deepest;
}
