/** The JSON bodies of the routes that carry database files. */
import { z } from 'zod';

export const newUpload = z.object({ bytes: z.int().min(512) });
export const exportRequest = z.object({
  name: z.string().max(256),
  untilScn: z.int().min(0).optional(),
  raw: z.boolean().optional(),
});
