import { hrefOf, parseAddress, type Query } from '../model/address.ts';
import { Cell, useCell } from './cell.ts';

export const address = new Cell(parseAddress(location.hash));

/** Takes the address from the browser, which does not announce changes by `history.replaceState`. */
export function readAddress(): void {
  address.set(parseAddress(location.hash));
}

addEventListener('hashchange', readAddress);

/** Changes parameters of the address, without a new entry in the browser's history. */
export function setQuery(changes: Query): void {
  const { segments, query } = address.value;
  history.replaceState(null, '', hrefOf(segments, { ...query, ...changes }));
  readAddress();
}

/** Like `useState`, for a value that the address holds. The default is not written to it. */
export function useParameter(key: string, otherwise = ''): readonly [string, (value: string) => void] {
  const { query } = useCell(address);
  return [query[key] ?? otherwise, (value) => setQuery({ [key]: value === otherwise ? undefined : value })];
}
