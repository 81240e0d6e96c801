/** Posts JSON to a webhook. Must never pass on an error's message, which may have a part of the URL. */
import { sendRequest } from '../../client/http-request.ts';
import { postMsMax } from '../../ops/notify/limits.ts';
import type { PostFailure } from '../../ops/notify/notifier.ts';

/** The receiver has found fault with the message itself. */
const finalStatuses: readonly number[] = [400, 413, 422];

/** It follows no redirect, and reads no body. */
export async function postWebhook(url: string, body: string, stop: AbortSignal): Promise<PostFailure | null> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(postMsMax)]);
  try {
    const headers = { 'content-type': 'application/json' };
    const response = await sendRequest(url, { method: 'POST', headers, body, signal });
    const { statusCode: status = 0 } = response;
    response.destroy();
    if (status >= 200 && status < 300) return null;
    return { why: `HTTP status ${status}`, isFinal: finalStatuses.includes(status) };
  } catch (error) {
    const { code = 'the request failed' } = error as NodeJS.ErrnoException;
    return { why: signal.aborted ? `no response within ${postMsMax / 1_000} s` : code, isFinal: false };
  }
}
