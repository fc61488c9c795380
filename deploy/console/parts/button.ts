import { type Content, html } from './html.ts';
import { type IconName, icon } from './icon.ts';

export interface ButtonProps {
  readonly label: string;
  readonly icon?: IconName | undefined;
  /** `quiet` has no border, for rows of tables. */
  readonly kind?: 'primary' | 'danger' | 'quiet' | undefined;
  /** Shows only the icon; the label is for screen readers and the tooltip. */
  readonly isIconOnly?: boolean | undefined;
  readonly isDisabled?: boolean | undefined;
  /** Without it, the button submits its form. */
  readonly onClick?: () => void;
}

export function Button({ label, icon: name, kind, isIconOnly, isDisabled, onClick }: ButtonProps): Content {
  const named = isIconOnly && { 'aria-label': label, title: label };
  return html`
    <button type=${onClick ? 'button' : 'submit'} class="button ${kind ?? ''} ${isIconOnly ? 'square' : ''}"
      disabled=${isDisabled} onClick=${onClick} ...${named}>${name && icon(name)}${!isIconOnly && label}</button>`;
}
