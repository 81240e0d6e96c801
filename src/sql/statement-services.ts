/** Bundles the dialect, views and administration statements for the front-end, once per process. */
import type { Clock } from '../platform/clock.ts';
import { executeAdmin } from './admin/execute.ts';
import { loadTableShape } from './dialect/schema/table-shape.ts';
import { MysqlDialect } from './dialect/translate.ts';
import type { StatementServices } from './plan.ts';
import { TranslationThreads } from './translation/translation-threads.ts';
import { renewTriggers } from './trigger-renewal.ts';
import { ViewEngine } from './views/view-engine.ts';
import type { ServerRow } from './views/view-types.ts';

export interface StatementServicesOptions {
  readonly clock: Clock;
  /** A query on the views is abandoned after this long. */
  readonly viewTimeoutMs: number;
  /** Returns this server as the views show it, or null while it is not known. */
  readonly server: () => ServerRow | null;
}

/** `close` ends the process of the views and the translation threads. */
export function createStatementServices(
  options: StatementServicesOptions,
): StatementServices & { close(): void } {
  const views = new ViewEngine({
    clock: options.clock,
    timeoutMs: options.viewTimeoutMs,
    server: options.server,
  });
  const threads = new TranslationThreads(options.clock);
  return {
    dialect: new MysqlDialect(),
    threads,
    runView: (sql, parameters, context) => views.run(sql, parameters, context),
    executeAdmin,
    loadTableShape,
    renewTriggers,
    close() {
      views.close();
      threads.close();
    },
  };
}
