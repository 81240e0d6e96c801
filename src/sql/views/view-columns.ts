/** Declares each column of a view together with its value. */
import type { Cell } from '../../base/cell.ts';
import type { ViewDefinition, ViewInput } from './view-types.ts';

type ValueOf<Item, Value> = (item: Item, input: ViewInput) => Value;

/** Constants or functions of the row's item, by `NAME type` in OceanBase's order. Undefined is NULL. */
export type Columns<Item> = Readonly<Record<string, Cell | ValueOf<Item, Cell | undefined>>>;

export const rowPer = <Item>(
  items: (input: ViewInput) => readonly Item[] | undefined,
  columns: Columns<NoInfer<Item>>,
): Pick<ViewDefinition, 'columns' | 'rows'> => ({
  columns: Object.keys(columns),
  rows: input =>
    (items(input) ?? []).map(item =>
      Object.values(columns).map(value =>
        typeof value === 'function' ? (value(item, input) ?? null) : value,
      ),
    ),
});

export const yesNo = (holds: boolean): string => (holds ? 'YES' : 'NO');

/** `host:port` as the two cells that OceanBase has. */
export function addressCells(address: string | null | undefined): readonly [Cell, Cell] {
  if (address === null || address === undefined) return [null, null];
  const split = address.lastIndexOf(':');
  return [address.slice(0, split).replace(/^\[(.*)\]$/, '$1'), Number(address.slice(split + 1))];
}

export const serverColumns = <Item>(addressOf: ValueOf<Item, string | undefined>): Columns<Item> => ({
  'SVR_IP VARCHAR(46)': (item, input) => addressCells(addressOf(item, input))[0],
  'SVR_PORT BIGINT': (item, input) => addressCells(addressOf(item, input))[1],
});
