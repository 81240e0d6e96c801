/** Takes the previous release from git history. It is named by commit, because a clone may lack the tags. */
import { execFileSync, spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { isPresent } from '../support/requirement.ts';
import { thisCheckout } from './deployment.ts';

export const previousRelease = {
  version: '0.8.0',
  commit: '9b57ab16aebacdb680ef02db0a1600b0475fee7e',
};

export const hasPreviousRelease = (): boolean =>
  isPresent(
    'the rolling upgrade',
    [`commit ${previousRelease.commit} (git fetch --unshallow)`],
    () => spawnSync('git', ['cat-file', '-e', previousRelease.commit], { cwd: thisCheckout }).status === 0,
  );

/** Returns the path of the release's program, which uses this checkout's dependencies. */
export function unpackPreviousRelease(directory: string): string {
  const archive = join(directory, 'release.tar');
  const paths = ['bin', 'src', 'package.json'];
  execFileSync('git', ['archive', '-o', archive, previousRelease.commit, ...paths], { cwd: thisCheckout });
  execFileSync('tar', ['-xf', archive, '-C', directory]);
  symlinkSync(join(thisCheckout, 'node_modules'), join(directory, 'node_modules'));
  return join(directory, 'bin/obstandby.js');
}
