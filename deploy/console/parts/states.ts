import { h } from 'preact';
import type { ApiError } from '#proto/api/client.ts';
import type { Loading } from '../client/use-api.ts';
import type { Tone } from '../model/tones.ts';
import { type Content, html } from './html.ts';
import { type IconName, icon } from './icon.ts';

interface EmptyProps {
  readonly icon?: IconName;
  readonly title: string;
  /** What to do next, such as a command. */
  readonly children?: Content;
}

export function Empty({ icon: name = 'search', title, children }: EmptyProps): Content {
  return html`<div class="empty">${icon(name)}<p class="empty-title">${title}</p>${children}</div>`;
}

/** A message in the flow of a page or a dialog. Screen readers announce an error. */
export function Notice({ tone, children }: { readonly tone: Tone; readonly children?: Content }): Content {
  return html`<div class="notice tone-${tone}" role=${tone === 'error' ? 'alert' : undefined}>${icon(tone)}<div>${children}</div></div>`;
}

/** Stands for data that has yet to arrive. It appears after a moment, so that a quick reply causes no flicker. */
export function Skeleton(): Content {
  return html`<div class="skeleton" role="status" aria-label="Loading"><i /><i /><i /></div>`;
}

export function Forbidden(): Content {
  return h(
    Empty,
    { icon: 'secret', title: 'Your role does not allow this' },
    'An administrator can give you another.',
  );
}

const FAILURES: Readonly<Record<number, EmptyProps>> = {
  0: { icon: 'warning', title: 'No connection' },
  400: { icon: 'warning', title: 'This is not valid' },
  403: { icon: 'secret', title: 'Your role does not allow this' },
  404: { icon: 'search', title: 'Not found' },
  503: { icon: 'warning', title: 'The cluster is unavailable' },
};

export function Failure({ error }: { readonly error: ApiError }): Content {
  const look = FAILURES[error.status] ?? { icon: 'error', title: 'The request has failed' };
  return h(Empty, look, html`<p>${error.message}</p>`);
}

/** Returns what `show` makes of the data, or else the state: loading, forbidden, not found or failed. */
export function loaded<T>({ data, error }: Loading<T>, show: (data: T) => Content): Content {
  if (data !== undefined) return show(data);
  return error === undefined ? h(Skeleton, {}) : h(Failure, { error });
}
