/** Mistakes in sessions, each with a seed whose history shows it. */
import type { Column } from '../../../src/base/cell.ts';
import { PacketChannel } from '../../../src/mysql/packet-channel.ts';
import { RoutedSession } from '../../../src/proxy/routed-session.ts';
import { SessionContinuity } from '../../../src/proxy/session-continuity.ts';
import { SessionTransaction } from '../../../src/sql/session-transaction.ts';
import { TableLock } from '../../../src/sql/table-lock.ts';
import { TransactionCore } from '../../../src/sql/transaction-core.ts';
import type { EngineSession } from '../../../src/tenant/engine.ts';
import { TenantSession } from '../../../src/tenant/main/engine-session.ts';
import type { Mutant } from '../mutation.ts';
import { misreport, skip, wrap } from '../patch.ts';
import { readShape } from './history.ts';

const lastColumns = new WeakMap<TenantSession, readonly Column[]>();
const restarted = new WeakSet<EngineSession>();

/** The session has just decided to end its connection, and may close it at once. */
let isSpared = false;
function spare(): void {
  isSpared = true;
  queueMicrotask(() => (isSpared = false));
}

export const sessionMutants: readonly Mutant[] = [
  {
    mistake: 'the first result after a schema change has the old column names',
    patches: [
      wrap(
        TenantSession.prototype,
        it => it.execute,
        async function (real, request) {
          const result = await real(request);
          if (result.kind !== 'rows' || !request.sql.endsWith(readShape)) return result;
          const old = lastColumns.get(this) ?? [];
          lastColumns.set(this, result.columns);
          return { ...result, columns: result.columns.map((column, at) => old[at] ?? column) };
        },
      ),
    ],
    caughtBy: /^K10:/,
    seed: 1,
  },
  {
    mistake: 'the proxy keeps a connection whose SET or ROLLBACK it has failed',
    patches: [
      wrap(
        RoutedSession.prototype,
        it => it.run,
        function (real, ...parameters) {
          Object.defineProperty(this, 'endReason', { configurable: true, get: () => undefined, set: spare });
          return real(...parameters);
        },
      ),
      wrap(
        PacketChannel.prototype,
        it => it.destroy,
        real => (isSpared ? undefined : real()),
      ),
    ],
    caughtBy: /^K8:/,
    seed: 8,
  },
  {
    mistake: 'the status flags do not show a transaction that was lost',
    patches: [
      misreport(
        SessionTransaction.prototype,
        it => it.statusFlags,
        (real, it) => (it.isRolledBack || it.engine.owesNotice ? 0 : real),
      ),
    ],
    caughtBy: /^K8:/,
    seed: 21,
  },
  {
    mistake: 'a transaction is over for the server at any error that has rolled it back',
    patches: [
      wrap(
        TransactionCore.prototype,
        it => it.step,
        (real, input) => {
          const effect = real(input);
          if (input.kind === 'tell') real({ kind: 'ended' });
          return effect;
        },
      ),
    ],
    caughtBy: /^K8:/,
    seed: 8,
  },
  {
    mistake: 'without autocommit, a read begins no transaction',
    patches: [
      wrap(
        SessionTransaction.prototype,
        it => it.runsAlone,
        (real, plan) => real(plan, true),
      ),
    ],
    caughtBy: /^K9:/,
    seed: 24,
  },
  {
    mistake: 'turning foreign keys off frees the writer',
    patches: [
      wrap(
        TenantSession.prototype,
        it => it.setForeignKeys,
        function (real, on, restarts) {
          if (restarts === true) restarted.add(this);
          return real(on, restarts);
        },
      ),
      wrap(
        SessionTransaction.prototype,
        it => it.setForeignKeys,
        async function (real, on) {
          await real(on);
          if (!restarted.delete(this.engine)) return;
          await this.end('rollback');
          this.resume();
        },
      ),
    ],
    caughtBy: /^K9:/,
    seed: 41,
  },
  {
    mistake: 'a table lock excludes no statement',
    patches: [skip(TableLock.prototype, it => it.enter), skip(TableLock.prototype, it => it.leave)],
    caughtBy: /^K9:/,
    seed: 4,
  },
  {
    mistake: 'a transaction with a locking read is replayed',
    patches: [
      wrap(
        SessionContinuity.prototype,
        it => it.answered,
        (real, request, ...rest) =>
          real({ ...request, classification: { ...request.classification, mayLock: false } }, ...rest),
      ),
    ],
    caughtBy: /^K11:/,
    seed: 33,
  },
];
