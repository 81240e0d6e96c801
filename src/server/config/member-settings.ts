/** The part of its configuration that a server sends to an invited one, because all must have the same. */
import type { ServerConfig } from './schema.ts';

/** Has only the keys that the operator has set, so that the invited server's file pins no default. */
export function memberSettings(config: ServerConfig): object {
  const { sharedKeyFile: _ownPath, ...archive } = config.archive;
  const { collation, coolAfterMs, warmMax, coolOthersAfterMs } = config.tenant;
  const { palf, role, jobs } = config;
  const tenant = { collation, coolAfterMs, warmMax, coolOthersAfterMs };
  const sections = Object.entries({ palf, role, archive, jobs, tenant }).map(([name, section]) => [
    name,
    Object.fromEntries(Object.entries(section).filter(([key]) => config.explicit?.has(`${name}.${key}`))),
  ]);
  return Object.fromEntries(sections);
}
