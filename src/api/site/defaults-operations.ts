/** The row of the operations table that raises a site's level of defaults, and its result. */
import { z } from 'zod';
import { operation } from '../operation-row.ts';

export interface SettingChange {
  readonly key: string;
  readonly from: string | number | boolean | null;
  readonly to: string | number | boolean | null;
}

export interface RaisedDefaults {
  /** The lowest level in effect at a server, or null if one has none. */
  readonly from: string | null;
  readonly to: string;
  /** The keys that get another value at the server that received the call. */
  readonly changes: readonly SettingChange[];
  /** The servers whose configuration must name the new level. */
  readonly toConfigure: readonly string[];
  /** The servers at which the new level takes effect with a restart. */
  readonly toRestart: readonly string[];
  /** The paired sites whose release was checked, and those that this site has no address of. */
  readonly checkedSites: readonly string[];
  readonly uncheckedSites: readonly string[];
}

export const defaultsOperations = {
  'cluster-raise-defaults': operation({
    summary:
      'Raise this site to the newest level of defaults, if its servers and its paired sites run that release.',
    input: z.strictObject({ planOnly: z.boolean().default(false) }),
    changes: true,
    method: 'raiseDefaults',
    parameters: ({ planOnly }) => [planOnly],
    route: { runsAt: 'here' },
  }),
};
