/**
 * An archiver on the real clock, in a hurry: of a first primary whose archive is Mandatory, unless a test
 * says otherwise.
 */
import type { ArchiverOptions } from '../../src/archive/archiver/contract.ts';
import { Archiver } from '../../src/archive/archiver/driver.ts';
import { roleEpoch } from '../../src/base/scalars.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';

export const realArchiver = (
  options: Pick<ArchiverOptions, 'log' | 'store' | 'tenant'> & Partial<ArchiverOptions>,
): Archiver =>
  new Archiver({
    epoch: roleEpoch(1),
    siteId: 'north',
    operationId: 'bootstrap',
    openedAt: null,
    binding: 'Mandatory',
    pieceSwitchIntervalMs: 86_400_000,
    lagTargetMs: 20,
    clock: nodeClock,
    random: nodeRandom,
    logger: silentLogger,
    onFenced: () => {},
    onFatal: error => {
      throw error;
    },
    ...options,
  });
