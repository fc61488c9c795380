import { type Content, html } from './html.ts';

const CIRCLE = 'M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5';

/** Strokes in a square of 16. The first six are those of the tones. */
const PATHS = {
  good: `${CIRCLE}M5.4 8.2l1.8 1.8l3.4-3.8`,
  warning: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.01',
  error: 'M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65h-5.2l-3.65-3.65v-5.2zM6 6l4 4M10 6l-4 4',
  busy: 'M14 8a6 6 0 1 1-6-6',
  done: 'M3 8.5l3.2 3.2l6.8-7.4',
  neutral: `${CIRCLE}M5.5 8h5`,
  overview: 'M2 2h5v6H2zM9.5 2H14v3.5H9.5zM9.5 8H14v6H9.5zM2 10.5h5V14H2z',
  service: 'M8 1.5l5.75 3.25v6.5L8 14.5l-5.75-3.25v-6.5zM2.5 5L8 8l5.5-3M8 8v6.5',
  stack: 'M8 2l6.25 3L8 8L1.75 5zM1.75 8L8 11l6.25-3M1.75 11L8 14l6.25-3',
  node: 'M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75v.01M4.5 11.25v.01',
  volume: 'M2.75 4c0-3 10.5-3 10.5 0s-10.5 3-10.5 0v8c0 3 10.5 3 10.5 0V4M2.75 8c0 3 10.5 3 10.5 0',
  route: `${CIRCLE}M1.75 8h12.5M8 1.75c-3.5 3.5-3.5 9 0 12.5c3.5-3.5 3.5-9 0-12.5`,
  secret: 'M3 7h10v7H3zM5.25 7V4.75a2.75 2.75 0 0 1 5.5 0V7',
  config: 'M3.25 1.75H9.5L12.75 5v9.25h-9.5zM5.75 8h4.5M5.75 11h4.5',
  alert: 'M2.5 11.5C4 10 4 8.5 4 6a4 4 0 0 1 8 0c0 2.5 0 4 1.5 5.5zM6.75 14h2.5',
  audit: 'M6 4h8M6 8h8M6 12h8M2.5 4v.01M2.5 8v.01M2.5 12v.01',
  user: 'M8 2a2.75 2.75 0 1 0 0 5.5A2.75 2.75 0 0 0 8 2M2.5 14c.5-5.3 10.5-5.3 11 0',
  token: 'M5 8a3 3 0 1 0 0 6a3 3 0 0 0 0-6M7.25 8.75L13.5 2.5M11.25 4.75l2 2',
  logs: 'M2.5 3.5h11M2.5 6.5h7M2.5 9.5h11M2.5 12.5h5',
  project: 'M1.75 3h4.5l1.5 2h6.5v8h-12.5z',
  terminal: 'M3 4.5L6.5 8L3 11.5M8.5 12H13',
  clock: `${CIRCLE}M8 4.5V8l2.25 1.5`,
  search: 'M7 2.25a4.75 4.75 0 1 0 0 9.5a4.75 4.75 0 0 0 0-9.5M10.5 10.5L14 14',
  copy: 'M5.75 5.75h8v8h-8zM2.25 10.25v-8h8',
  close: 'M4 4l8 8M12 4l-8 8',
  menu: 'M2 4h12M2 8h12M2 12h12',
  plus: 'M8 3v10M3 8h10',
  play: 'M4.5 2.75L13 8l-8.5 5.25z',
  pause: 'M5.5 3v10M10.5 3v10',
  restart: 'M13.5 8a5.5 5.5 0 1 1-1.8-4.07L13.5 5.5M13.5 2v3.5H10',
  undo: 'M5.5 3l-3 3l3 3M2.5 6H10a3.5 3.5 0 0 1 0 7H7',
  edit: 'M2.5 13.5l.7-3.2l8-8l2.5 2.5l-8 8z',
  trash: 'M2.5 4.25h11M6 4V2h4v2M4 4.5l.5 9.5h7l.5-9.5',
  right: 'M6 3.5L10.5 8L6 12.5',
  up: 'M4 10l4-4l4 4',
  down: 'M4 6l4 4l4-4',
  leave: 'M6.5 2.5h-4v11h4M10.5 5l3 3l-3 3M6.5 8h7',
};

export type IconName = keyof typeof PATHS;

/** An icon is decoration: a word beside it, or a label, must say the same. */
export function icon(name: IconName): Content {
  return html`<svg class="icon icon-${name}" viewBox="0 0 16 16" aria-hidden="true"><path d=${PATHS[name]} /></svg>`;
}
