/**
 * The order in which a worker serves its tenants. Each tenant's requests keep their order. In a round every
 * waiting tenant gets one turn of bounded length; those with requests left over from the last round go last.
 */
import type { TenantHandle } from '../worker-messages.ts';

export class FairQueue<Request extends { readonly tenant: TenantHandle }> {
  #leftOver = new Map<TenantHandle, Request[]>();

  get isEmpty(): boolean {
    return this.#leftOver.size === 0;
  }

  /** `serve` runs some of a tenant's requests, from the first on, and returns how many. */
  round(
    arrived: readonly Request[],
    serve: (tenant: TenantHandle, requests: readonly Request[]) => number,
  ): void {
    const late = this.#leftOver;
    const fresh = new Map<TenantHandle, Request[]>();
    for (const request of arrived) {
      const queue = late.get(request.tenant) ?? fresh.get(request.tenant);
      if (queue === undefined) fresh.set(request.tenant, [request]);
      else queue.push(request);
    }
    if (late.size > 0) {
      this.#leftOver = new Map();
      for (const [tenant, requests] of late) fresh.set(tenant, requests);
    }
    for (const [tenant, requests] of fresh) {
      const served = serve(tenant, requests);
      if (served < requests.length) this.#leftOver.set(tenant, requests.slice(served));
    }
  }
}
