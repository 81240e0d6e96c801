/** The fields that manifests and backup records share. Their types are derived from their schemas. */
import { z } from 'zod';
import type { Lsn, Scn } from '../base/scalars.ts';

/** The type of what a schema accepts, read-only at every level. */
export type Parsed<Schema> = Frozen<z.output<Schema>>;
type Frozen<Value> = Value extends number | string
  ? Value
  : { readonly [Key in keyof Value]: Frozen<Value[Key]> };

export const whole = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
/** The range of `whole` is that of every branded number. */
export const branded = <Brand extends number>(): z.ZodType<Brand> => whole as unknown as z.ZodType<Brand>;
export const position = z.strictObject({
  lsn: branded<Lsn>(),
  scn: branded<Scn>(),
  checksum: whole.max(0xffff_ffff),
});
export const key = z.string().min(1).max(512);
export const hash = z.string().regex(/^[0-9a-f]{64}$/);
