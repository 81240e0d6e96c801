/** Bugs that were once released, in the code between the cores. */
import { isObError, ObError } from '../../../src/base/errors.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { MetaFile } from '../../../src/logstream/meta-file.ts';
import { Admission } from '../../../src/replica/admission.ts';
import { userLogStream } from '../../../src/replica/storage/replica-log.ts';
import { isArchiveFailure } from '../../../src/role/archive-failure.ts';
import { RoleCore } from '../../../src/role/core.ts';
import { RoleDriver } from '../../../src/role/driver.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import { NodeLinks } from '../../../src/rpc/node-links.ts';
import { TenantComponents } from '../../../src/server/wiring/tenants.ts';
import type { Mutant } from '../mutation.ts';
import { during, pretend, substitute, wrap } from '../patch.ts';
import type { Schedule } from './schedule.ts';

const seedsMax = 300;

let isStandby = false;

/** Every copy of a core's operation that its procedures may hold. */
const operations = new WeakMap<RoleCore, Set<NonNullable<RoleRow['operation']>>>();

/** The archive's mount is lost in a switchover, which then can be neither finished nor rolled back. */
const stuckSwitchover: Schedule = {
  sizes: [1, 1],
  archive: 'source',
  steps: [
    {
      kind: 'command',
      site: 'standby',
      line: 'switchover',
      trap: { step: 'O3', fault: 'kill site' },
      pauseMs: 300,
    },
    { kind: 'archive', state: 'unmounted', pauseMs: 300 },
  ],
  archiveStaysDown: true,
};

export const clusterMutants: readonly Mutant[] = [
  {
    mistake: 'a strong read is admitted by the local access mode',
    patches: [
      during(
        Admission.prototype,
        it => it.wait,
        wrap(
          LogStream.prototype,
          it => it.state,
          real => {
            const state = real();
            isStandby = state.accessMode !== 'APPEND';
            return state;
          },
        ),
      ),
      wrap(
        Admission.prototype,
        it => it.wait,
        async real => {
          const admitted = real();
          if (!isStandby) return admitted;
          admitted.catch(() => {});
        },
      ),
    ],
    caughtBy: /^stale read/,
    seed: 3,
    seedsMax,
  },
  {
    mistake: 'a resumed failover waits for the dead primary',
    patches: [
      wrap(
        RoleDriver,
        it => it.start,
        async (real, { ports, ...options }) => {
          const control: typeof ports.peers.control = async (address, request) => {
            for (;;) {
              try {
                return await ports.peers.control(address, request);
              } catch (error) {
                const isAwaited = request.op === 'vouch' && (await starting).view().row.operation !== null;
                if (!isAwaited || !isObError(error)) throw error;
                await ports.timer.sleep(options.settings.fenceRetryMs);
              }
            }
          };
          const starting = real({
            ...options,
            ports: { ...ports, peers: substitute(ports.peers, { control }) },
          });
          return starting;
        },
      ),
    ],
    // It takes a switchover, the loss of the new primary, and a kill late in the failover: about one seed in
    // 300.
    caughtBy: /^no way forward[^]*reaches F[5-7]/,
    seed: 274,
    seedsMax,
  },
  {
    mistake: 'a forced failover stops at an archive that refuses',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const { operation, step } = this.view().row;
          const copies = operations.get(this) ?? new Set();
          if (operation !== null) operations.set(this, copies.add(operation));
          const error = input.kind === 'done' && input.outcome.kind === 'failed' ? input.outcome.error : null;
          let run = () => real(input, now);
          if (step === 'F4' && isArchiveFailure(error) && error.kind !== 'unavailable')
            for (const copy of copies) {
              const inner = run;
              run = () => pretend(copy, { forced: false }, inner);
            }
          return run();
        },
      ),
    ],
    caughtBy: /^no way forward[^]*--force[^]*F4[^]*OBS_ARCHIVE_/,
    script: async seed =>
      new (await import('./world.ts')).ClusterWorld(seed, undefined, stuckSwitchover).run(),
    seed: 1,
    seedsMax: 10,
  },
];

const stopping = new Set<string>();

export const plannedMutants: readonly Mutant[] = [
  {
    mistake: 'a stopping server removes its handlers while it still leads sys',
    patches: [
      wrap(
        TenantComponents.prototype,
        it => it.close,
        function (real) {
          stopping.add(this.host.self);
          return real().finally(() => stopping.delete(this.host.self));
        },
      ),
      wrap(
        NodeLinks.prototype,
        it => it.request,
        (real, node, op, ...rest) =>
          op === 'sys.store' && stopping.has(node)
            ? Promise.reject(new ObError('OBS_NODE_BAD_REQUEST', { what: 'unknown operation' }))
            : real(node, op, ...rest),
      ),
    ],
    caughtBy: /^G10: stops paused/,
    seed: 1,
    seedsMax: 20,
  },
];

export const survivorMutants: readonly Mutant[] = [
  {
    mistake: 'a recovery keeps only the log up to the last checkpoint',
    patches: [
      wrap(
        MetaFile.prototype,
        it => it.write,
        async function (real, image) {
          const stored = image.stream === userLogStream ? await this.read() : null;
          const isRecovery = stored?.kind === 'found' && stored.image.self !== image.self;
          return real(isRecovery ? { ...image, truncateTo: image.base, durableEnd: image.base.lsn } : image);
        },
      ),
    ],
    caughtBy: /^C7/,
    seed: 1,
    seedsMax: 10,
  },
  {
    mistake: 'a lost member ignores that another node has the address of the survivor',
    patches: [
      wrap(
        NodeLinks.prototype,
        it => it.onOtherNode,
        () => {},
      ),
    ],
    caughtBy: /^C8: a lost server accepts writes/,
    seed: 1,
    seedsMax: 10,
  },
];
