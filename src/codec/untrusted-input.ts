/** What decoders of untrusted bytes return instead of throwing, and the JSON decoding that messages share. */
import type { z } from 'zod';

export interface Problem {
  readonly kind: 'problem';
  readonly what: string;
}

export const problem = (what: string): Problem => ({ kind: 'problem', what });

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Undefined unless the bytes are JSON in valid UTF-8. */
export function parseStrictJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(utf8.decode(bytes));
  } catch {
    return undefined;
  }
}

/** The validated fields with their `kind`. `name` is what a problem calls the message. */
export function decodeJsonMessage<Message>(
  { kind, shape }: { readonly kind: string; readonly shape: z.ZodType },
  payload: Uint8Array,
  name: string,
): Message | Problem {
  const value = parseStrictJson(payload);
  if (value === undefined) return problem(`a ${name} that is not JSON`);
  const { data, error } = shape.safeParse(value);
  if (error === undefined) return { ...(data as object), kind } as Message;
  return problem(`a ${name} with an invalid ${error.issues[0]?.path.join('.') ?? 'structure'}`);
}
