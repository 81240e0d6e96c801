/**
 * Keeps a sign-up from creating a name that another pair has. Each pair guards only its own names, so the
 * proxy checks its route table, and reserves a name until the new tenant is in that table.
 */
import type { RouteTable } from '../api/proxy/route-types.ts';
import { ObError } from '../base/errors.ts';
import { routesNamed, routesOf } from '../client/route-lookup.ts';
import type { Clock } from '../platform/clock.ts';
import { signUpMs } from './limits.ts';
import { lacksPair, type Pairs, routesElsewhere } from './pairs-core.ts';

export interface PairView {
  readonly table: RouteTable;
  readonly pairs: Pairs;
  /** Whether a config server of the site responds. */
  readonly isUp: (site: string) => boolean;
}

export interface NameRequest {
  readonly name: string;
  /** The template's pair. */
  readonly pair: string;
  /** The result of the sign-up, if an earlier call of it created this tenant. */
  readonly resultFor: (identity: string) => object | undefined;
}

/** An error, the result of a repeated call, or null if the template's pair decides. */
export type Verdict = ObError | { readonly result: object } | null;

export class SignUpNames {
  readonly #clock: Clock;
  readonly #reserved = new Map<string, { readonly pair: string; readonly requests: Set<NameRequest> }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call before each attempt. Null reserves the name, until `release`. */
  claim({ table, pairs, isUp }: PairView, request: NameRequest): Verdict {
    const { name: tenant, pair, resultFor } = request;
    if (lacksPair(table, pairs)) return new ObError('OBS_PROXY_PAIR_UNKNOWN');
    const [taken] = routesElsewhere(table, pairs, pair, tenant);
    if (taken !== undefined) {
      // The tenant may have been signed up here, and moved since.
      const result = resultFor(taken.identity);
      if (result === undefined) {
        const nextStep = 'Another pair behind this proxy has a tenant of this name. Choose another name.';
        return new ObError('OBS_SERVER_TENANT_EXISTS', { tenant, nextStep });
      }
      // A site that is down keeps its route to a dropped tenant.
      const isLive = routesOf(table, taken.identity).some(each => each.role === 'PRIMARY' && isUp(each.site));
      return isLive ? { result } : new ObError('OBS_SERVER_TENANT_BUSY', { tenant });
    }
    const reservation = this.#reserved.get(tenant) ?? { pair, requests: new Set() };
    if (reservation.pair !== pair) {
      const nextStep = 'Another pair behind this proxy is signing this name up. Choose another name.';
      return new ObError('OBS_SERVER_TENANT_BUSY', { tenant, nextStep });
    }
    reservation.requests.add(request);
    this.#reserved.set(tenant, reservation);
    return null;
  }

  /** If the tenant `mayExist` and the table lacks it, its name stays reserved while its route can arrive. */
  release(table: RouteTable, request: NameRequest, mayExist: boolean): void {
    const { name } = request;
    const requests = this.#reserved.get(name)?.requests;
    if (requests?.has(request) !== true) return;
    const end = (): void => {
      requests.delete(request);
      if (requests.size === 0) this.#reserved.delete(name);
    };
    if (mayExist && routesNamed(table, name).length === 0) this.#clock.after(signUpMs, end);
    else end();
  }
}
