/** The error of `ob_refuse_differences`, and the record of the tables whose definitions it checks. */
import { ObError } from '../../../base/errors.ts';

export const refusal = (what: string, remedy: string): ObError =>
  new ObError('OBS_SQL_DIFFERENCE_REFUSED', { what, remedy });

export const remedies = {
  again: 'create it again in the MySQL dialect',
  collation: 'use COLLATE utf8mb4_0900_ai_ci or utf8mb4_0900_bin, with the character set utf8mb4',
  convert:
    'run ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci, or utf8mb4_0900_bin',
  rebuild: (table: string): string => `rebuild the table with ALTER TABLE ${table} ALGORITHM=COPY`,
  retranslate: (table: string): string => `run ALTER TABLE ${table} ALGORITHM=INSTANT once`,
  stored: 'move the expression from the definition into your statements',
} as const;

export interface TableUse {
  readonly table: string;
  readonly event: 'SELECT' | 'INSERT' | 'UPDATE' | 'DELETE';
  /** The lower-case names of the columns that a write gives values. Without them, it may be any. */
  readonly columns?: readonly string[] | undefined;
  /** What the write does with a duplicate, such as `IGNORE`. Undefined for an upsert and a DELETE. */
  readonly rule?: string | undefined;
  /** True if SET NEW.column reads the table, which it does only after its row is written. */
  readonly isLate?: boolean;
  /** Undefined for the statement's own use. A foreign key's action fires no triggers. */
  readonly by?: 'trigger' | 'action';
}
