/** All cases, by title. */
import { valueCases } from './values.ts';

export const mysqlAnswers = Object.entries({ ...valueCases });
