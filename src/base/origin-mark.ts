/**
 * Marks a tenant's incarnation with the file that it was adopted from. The incarnation is stored with the
 * tenant's name and is in every listing, so a repeated adoption recognizes its own work after any crash, from
 * any machine, and without waking a tenant.
 */
import { hash } from 'node:crypto';

/** The first three groups of a UUID, which have 60 random bits. */
const randomLength = 18;

/** Replaces the last 64 bits of a UUID with a hash of the others and of `origin`. */
export function withOrigin(uuid: string, origin: string): string {
  const random = uuid.slice(0, randomLength);
  const mark = hash('sha256', `${random} ${origin}`);
  return `${random}-${mark.slice(0, 4)}-${mark.slice(4, 16)}`;
}

export const hasOrigin = (incarnation: string, origin: string): boolean =>
  withOrigin(incarnation, origin) === incarnation;
