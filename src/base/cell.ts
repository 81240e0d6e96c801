/** One value of a SQL result, and the description of its column. */

export type Cell = null | number | bigint | string | Uint8Array;

/** The values are those of the MySQL protocol's column flags. */
export const columnAttribute = {
  notNull: 1,
  primaryKey: 2,
  uniqueKey: 4,
  multipleKey: 8,
  autoIncrement: 512,
} as const;

export interface Column {
  readonly name: string;
  /** The declared type of the origin column in upper case, or null for an expression. */
  readonly declaredType: string | null;
  readonly table: string | null;
  readonly originColumn: string | null;
  /** The table's name in the statement. */
  readonly alias?: string | undefined;
  /** The maximum length of a value in characters, if the type does not state it. */
  readonly length?: number | undefined;
  /** A bit mask of `columnAttribute` values. */
  readonly attributes?: number;
  /** A computed DECIMAL whose values are not rounded to its scale, since its source may have more digits. */
  readonly keepsDigits?: true;
  /** A FLOAT of the MySQL dialect, which is sent without the digits that single precision adds. */
  readonly isSingle?: true;
  /** Its integers are all bigints, so each number is a REAL. The declared type keeps its spelling. */
  readonly isExact?: true;
}
