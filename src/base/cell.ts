/** One value of a SQL result, and the description of its column. */

export type Cell = null | number | bigint | string | Uint8Array;

export interface Column {
  readonly name: string;
  /** The declared type of the origin column in upper case, or null for an expression. */
  readonly declaredType: string | null;
  readonly table: string | null;
  readonly originColumn: string | null;
}
