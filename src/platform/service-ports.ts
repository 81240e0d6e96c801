/** The ports that every service with background work needs. */
import type { Clock } from './clock.ts';
import type { Logger } from './logger.ts';

export interface ServicePorts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Receives an error after which the process must exit. */
  readonly onFatal: (error: unknown) => void;
}
