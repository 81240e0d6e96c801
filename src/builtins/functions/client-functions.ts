/** The JavaScript functions that clients call by their MySQL names. They need no rule in the dialect. */
import type { ClientFunctions } from './arguments.ts';
import { calendarFunctions } from './calendar.ts';
import { jsonFunctions } from './json.ts';
import { momentFunctions } from './moment-arithmetic.ts';
import { momentConversions } from './moment-conversions.ts';
import { formatFunctions } from './moment-formats.ts';
import { patternFunctions } from './patterns.ts';
import { stringFunctions } from './strings.ts';

export const clientFunctions: ClientFunctions = {
  ...stringFunctions,
  ...patternFunctions,
  ...calendarFunctions,
  ...momentConversions,
  ...momentFunctions,
  ...formatFunctions,
  ...jsonFunctions,
};
