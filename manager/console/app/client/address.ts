import { hrefOf, parseAddress, type Query } from '../model/address.ts';
import { Cell, useCell } from './cell.ts';

export const address = new Cell(parseAddress(location.hash));

addEventListener('hashchange', () => address.set(parseAddress(location.hash)));

/** Changes parameters of the address, without a new entry in the browser's history. */
export function setQuery(changes: Query): void {
  const { segments, query } = address.value;
  const href = hrefOf(segments, { ...query, ...changes });
  history.replaceState(null, '', href);
  address.set(parseAddress(href));
}

/** Like `useState`, for a value that the address holds. The default is not written to it. */
export function useParameter(key: string, otherwise = ''): readonly [string, (value: string) => void] {
  const { query } = useCell(address);
  return [query[key] ?? otherwise, (value) => setQuery({ [key]: value === otherwise ? undefined : value })];
}
