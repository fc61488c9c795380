import { Cell } from './cell.ts';

export const THEMES = ['system', 'light', 'dark'] as const;
const KEY = 'shoal.theme';
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

export const theme = new Cell(THEMES.find((name) => name === localStorage.getItem(KEY)) ?? 'system');
/** What is drawn on a canvas must be drawn again when this changes. */
export const isDark = new Cell(false);

function apply(): void {
  const dark = theme.value === 'system' ? systemIsDark.matches : theme.value === 'dark';
  document.documentElement.dataset.theme = dark ? 'dark' : 'light';
  isDark.set(dark);
}

theme.subscribe(() => {
  localStorage.setItem(KEY, theme.value);
  apply();
});
systemIsDark.addEventListener('change', apply);
apply();

/** Returns the present value of a colour token such as `--accent`, for a canvas. */
export function colourOf(token: string): string {
  const probe = document.body.appendChild(document.createElement('span'));
  probe.style.color = `var(${token})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
