/** The configuration keys that the arbiter and the observer have in common. */
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { type Environment, readSource } from '../config/file.ts';
import { host, notes, port, section } from '../config/keys.ts';

const logLevels = ['debug', 'info', 'warn', 'error', 'silent'] as const;

export interface WitnessConfig {
  readonly dataDirectory: string;
  readonly listen: { readonly host: string; readonly port: number };
  readonly http: { readonly host: string; readonly port: number };
  readonly logLevel: (typeof logLevels)[number];
}

export const monitoringKeys = (httpPort: number) => ({
  http: section(
    {
      host: host('Listen address for /health, /status and /metrics.'),
      port: port(httpPort, 'HTTP port; 0 selects a free port.'),
    },
    'Monitoring: JSON status and /metrics (bearer token from <dataDirectory>/http.token).',
  ),

  logLevel: z.enum(logLevels).default('info').register(notes, {
    description: 'Minimum level of the log records written to standard error as JSON lines.',
  }),
});

export const portProblems = ({ listen, http }: WitnessConfig): string[] =>
  listen.port !== 0 && listen.port === http.port ? ['listen.port, http.port: must differ'] : [];

/** With a null path, only the environment is read. Throws OBS_CONFIG_UNREADABLE, OBS_CONFIG_INVALID. */
export const configReader =
  <Config>(parse: (source: string, baseDirectory: string, environment: Environment) => Config) =>
  (path: string | null, environment: Environment): Config =>
    path === null
      ? parse('', process.cwd(), environment)
      : parse(readSource(path), dirname(resolve(path)), environment);
