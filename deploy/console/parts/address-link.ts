import { isOpenable } from '../model/lists/routes.ts';
import { type Content, html } from './html.ts';

/** Returns the address of a route, as a link if a browser can open it. */
export function addressLink(address: string): Content {
  return isOpenable({ Address: address })
    ? html`<a href=${address} target="_blank" rel="noreferrer">${address}</a>`
    : address;
}
