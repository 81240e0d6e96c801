/** Checks that the HTTP routes share. */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';

export function parse<Shape extends z.ZodType>(shape: Shape, value: unknown): z.output<Shape> {
  const parsed = shape.safeParse(value);
  if (!parsed.success) throw new ObError('OBS_API_BAD_REQUEST', { what: z.prettifyError(parsed.error) });
  return parsed.data;
}

/** Requires a component that is absent until the server is serving. */
export function started<Component>(component: Component | undefined): Component {
  if (component === undefined) throw new ObError('OBS_SERVER_STARTING');
  return component;
}
