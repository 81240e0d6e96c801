/** All cases, by title. */
import { definitionCases } from './definitions.ts';
import { valueCases } from './values.ts';

export const mysqlAnswers = Object.entries({ ...valueCases, ...definitionCases });
