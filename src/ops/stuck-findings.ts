/** Reports background work that keeps failing. */
import type { SiteFinding } from '../api/site/site-types.ts';
import type { ObError } from '../base/errors.ts';
import type { BackgroundWork } from '../platform/background-work.ts';

/** Returns one finding for each error code. `isNews` leaves out failures that are expected or reported. */
export function stuckFindings(
  { kind, stuck }: BackgroundWork,
  isNews: (key: string, error: ObError) => boolean = () => true,
): SiteFinding[] {
  const findings = new Map<string, SiteFinding>();
  for (const [key, { error, since }] of stuck) {
    if (findings.has(error.code) || !isNews(key, error)) continue;
    findings.set(error.code, {
      subject: kind.subject,
      problem: `every attempt to ${kind.what} has failed (${error.code}: ${error.message})`,
      nextStep: `${error.hint} The server keeps retrying.`,
      cause: 'background',
      errorCode: error.code,
      since,
    });
  }
  return [...findings.values()];
}
