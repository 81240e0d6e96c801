/** The input of the operations that list events. */
import { z } from 'zod';
import { historyPerModuleMax } from '../../base/limits.ts';
import { eventModules } from './event-types.ts';

/** A null or absent field matches every event. */
export const eventFilter = z.strictObject({
  module: z.enum(eventModules).nullable().default(null),
  tenant: z.string().min(1).max(64).nullable().default(null),
  /** The first and the last time, in microseconds since 1970. */
  since: z.int().min(0).optional(),
  until: z.int().min(0).optional(),
  /** The number of events, counted from the newest. */
  limit: z.int().min(1).max(historyPerModuleMax).default(100),
});
export type EventFilter = z.output<typeof eventFilter>;
