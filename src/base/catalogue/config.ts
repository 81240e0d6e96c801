/** Configuration errors. */
import type { CatalogueRow } from '../error-kind.ts';

export const configErrors = {
  OBS_CONFIG_INVALID: {
    message: 'the configuration has {count} problem(s): {problems}',
    hint: 'Correct each one. config/server.sample.yaml describes every key.',
  },
  OBS_CONFIG_UNREADABLE: {
    message: 'cannot read configuration file {path}: {why}',
    hint: 'Check the path and its permissions; config/server.sample.yaml is a complete example.',
  },
  OBS_CONFIG_CERTIFICATE_NOT_USED: {
    message: 'the changed {door} certificate files were not loaded: {why}',
    hint: 'The previous certificate stays in use. Correct the files; no restart is needed.',
  },
  OBS_CONFIG_CERTIFICATE_EXPIRES: {
    message: 'the {door} certificate is valid only until {at}',
    hint: 'Replace the certificate and key files with renewed ones; no restart is needed.',
  },
} as const satisfies Record<string, CatalogueRow>;
