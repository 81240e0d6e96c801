import { expect, test } from 'vitest';
import { logStreamId, lsn } from '../../../src/base/scalars.ts';
import { blockFileName, positionInBlock } from '../../../src/codec/block-header.ts';
import { DurableEnds } from '../../../src/logstream/durable-ends.ts';
import { durableEndsSaveMs } from '../../../src/logstream/limits.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { openStoppedLog } from '../../../src/logstream/stopped-log.ts';
import { sleep } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { commit, redo } from '../../support/log-place.ts';
import { simClock } from '../../support/sim/clock.ts';
import { SimDisk } from '../../support/sim/disk.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimRandom } from '../../support/sim/random.ts';

const blockBytes = 65_536;
const directory = 'data/log';
const corrupt = { code: 'OBS_LOG_CORRUPT' };

class Machine {
  readonly loop = new EventLoop();
  readonly disk = new SimDisk(this.loop, new SimRandom(1));
  readonly clock = simClock(this.loop);

  /** Cuts the power, and returns the options of the next process. */
  async restart() {
    this.disk.crash('power');
    const ports = { disk: this.disk.attach(), clock: this.clock, logger: silentLogger };
    const durableEnds = new DurableEnds({ ...ports, dataDirectory: 'data' });
    await durableEnds.load();
    const limits = { blockBytes, diskBytesMax: 64 * blockBytes };
    const identity = { directory, stream: logStreamId(1001), incarnation: 'test', blockBytes };
    return {
      ...ports,
      ...identity,
      durableEnds,
      limits,
      onFatal: (error: Error) => expect.fail(error.message),
    };
  }

  async reopen(): Promise<LogStream> {
    return LogStream.open(await this.restart());
  }

  untilSaved(): Promise<void> {
    return sleep(this.clock, 1.2 * durableEndsSaveMs);
  }

  async commitAndSave(): Promise<LogStream> {
    const log = await this.reopen();
    await commit(log, redo('first'));
    await this.untilSaved();
    return log;
  }

  zeroLog(): void {
    this.disk.overwrite(
      `${directory}/${blockFileName(0)}`,
      positionInBlock(lsn(0), blockBytes),
      new Uint8Array(512),
    );
  }
}

const onMachine = (script: (machine: Machine) => Promise<void>) => async () => {
  const machine = new Machine();
  let isDone = false;
  const running = script(machine);
  void Promise.allSettled([running]).then(() => (isDone = true));
  do await new Promise(resolve => setImmediate(resolve));
  while (!isDone && (await machine.loop.step()));
  await running;
};

test(
  'a last write that has turned to zeros is damage, at a start and in a recovery',
  onMachine(async machine => {
    await machine.commitAndSave();
    machine.zeroLog();
    await expect(machine.reopen()).rejects.toMatchObject(corrupt);
    await expect(openStoppedLog(await machine.restart())).rejects.toMatchObject(corrupt);
  }),
);

test(
  'a torn save leaves the one before it',
  onMachine(async machine => {
    await commit(await machine.commitAndSave(), redo('second'));
    await machine.untilSaved();
    machine.disk.flipBit('data/durable-ends-0', 200);
    machine.zeroLog();
    await expect(machine.reopen()).rejects.toMatchObject(corrupt);
  }),
);

test(
  'a failed save is repeated without another write',
  onMachine(async machine => {
    await commit(await machine.reopen(), redo('first'));
    await sleep(machine.clock, durableEndsSaveMs / 2);
    machine.disk.isFull = true;
    await machine.untilSaved();
    machine.disk.isFull = false;
    await machine.untilSaved();
    machine.zeroLog();
    await expect(machine.reopen()).rejects.toMatchObject(corrupt);
  }),
);

test(
  'an end does not hold for a new log of the same tenant in the same directory',
  onMachine(async machine => {
    await machine.commitAndSave();
    await (await machine.restart()).disk.removeDirectory(directory);
    await machine.reopen();
    expect((await machine.reopen()).state().end.lsn).toBe(0);
  }),
);

test(
  'an end does not hold after a flashback by a release that keeps no record',
  onMachine(async machine => {
    await machine.commitAndSave();
    const log = await LogStream.open({ ...(await machine.restart()), durableEnds: undefined });
    const { start } = await log.read(lsn(0), 1);
    for (const to of ['RAW_WRITE', 'FLASHBACK'] as const)
      await log.changeMode({ to, expectedModeVersion: log.state().modeVersion, referenceScn: start.scn });
    await log.flashback(start.scn);
    expect((await machine.reopen()).state().end.lsn).toBe(0);
  }),
);
