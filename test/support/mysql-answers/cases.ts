/** All cases, by title. */
import { conversionCases } from './conversions.ts';
import { definitionCases } from './definitions.ts';
import { tableCases } from './tables.ts';
import { valueCases } from './values.ts';
import { writeCases } from './writes.ts';

export const mysqlAnswers = Object.entries({
  ...valueCases,
  ...definitionCases,
  ...tableCases,
  ...writeCases,
  ...conversionCases,
});
