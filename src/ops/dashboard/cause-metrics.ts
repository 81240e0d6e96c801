/**
 * The causes of a site's problems as a metric. Finding them takes the status of every tenant, so one server
 * does it, rarely, and no scrape waits long for it.
 */
import { Gauge, type Registry } from 'prom-client';
import { type Cause, causeSeverities } from '../../api/status/cause.ts';
import type { Overview } from '../../api/status/overview-types.ts';
import { causeCodes } from '../../api/status/problem.ts';
import { type Clock, within } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { causeSampleIntervals, causeScrapeMs } from '../limits.ts';

export interface CauseMetricSources {
  readonly overview: () => Promise<Pick<Overview, 'causes' | 'intervalMs'>>;
  readonly isReporter: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export function addCauseMetrics(registry: Registry, sources: CauseMetricSources): void {
  const { clock, logger } = sources;
  let causes: readonly Cause[] = [];
  let dueAt = 0;
  let sampling: Promise<void> | null = null;
  const sample = async (): Promise<void> => {
    try {
      const overview = await sources.overview();
      causes = overview.causes ?? [];
      dueAt = clock.now() + causeSampleIntervals * overview.intervalMs;
    } catch (error) {
      logger.warn({ error: String(error) }, 'cannot renew the metric of causes');
    }
  };
  const gauge = new Gauge({
    name: 'obstandby_causes',
    help: 'Things that are broken at this site. Critical ones refuse clients. Run obstandby status for the repair.',
    labelNames: ['cause', 'severity'],
    registers: [registry],
    async collect() {
      if (!sources.isReporter()) [causes, dueAt] = [[], 0];
      else if (clock.now() >= dueAt) {
        sampling ??= sample().finally(() => {
          sampling = null;
        });
        await within(clock, causeScrapeMs, sampling);
      }
      for (const cause of causeCodes)
        for (const severity of causeSeverities) gauge.set({ cause, severity }, 0);
      for (const { code, severity } of causes) gauge.inc({ cause: code, severity });
    },
  });
}
