import { useId } from 'preact/hooks';
import { type Content, html } from './html.ts';
import { icon } from './icon.ts';

interface Input<T> {
  readonly label: string;
  readonly value: T;
  readonly onChange: (value: T) => void;
}

/** A text is both the value and its label. */
type Option = string | { readonly value: string; readonly label: string };

interface FieldProps extends Input<string> {
  /** `lines` is a text area. */
  readonly type?: 'text' | 'number' | 'password' | 'lines';
  /** Makes it a list to choose from. */
  readonly options?: readonly Option[];
  readonly hint?: Content;
  readonly placeholder?: string;
  readonly autocomplete?: string;
}

function optionOf(option: Option): Exclude<Option, string> {
  return typeof option === 'string' ? { value: option, label: option } : option;
}

function textTo(onChange: (value: string) => void): (event: Event) => void {
  return ({ currentTarget }) => onChange((currentTarget as HTMLInputElement).value);
}

/** An input of a form, with its label above. */
export function Field({ label, onChange, type = 'text', options, hint, ...rest }: FieldProps): Content {
  const id = useId();
  const described = hint !== undefined && { 'aria-describedby': `${id}-hint` };
  const props = {
    id,
    autocomplete: 'off',
    spellcheck: false,
    onInput: textTo(onChange),
    ...described,
    ...rest,
  };
  const choices = options
    ?.map(optionOf)
    .map((each) => html`<option value=${each.value}>${each.label}</option>`);
  const input =
    type === 'lines' ? html`<textarea rows="6" ...${props} />` : html`<input type=${type} ...${props} />`;
  return html`
    <div class="field">
      <label for=${id}>${label}</label>
      ${choices ? html`<select ...${props}>${choices}</select>` : input}
      ${described && html`<span id="${id}-hint" class="muted small">${hint}</span>`}
    </div>`;
}

export function Checkbox({ label, value, onChange }: Input<boolean>): Content {
  return html`<label class="checkbox"><input type="checkbox" checked=${value} onChange=${() => onChange(!value)} />${label}</label>`;
}

/** The text that filters a list. Its label is the placeholder. */
export function Filter({ label, value, onChange }: Input<string>): Content {
  return html`
    <label class="filter">${icon('search')}
      <input type="search" aria-label=${label} placeholder=${label} value=${value} onInput=${textTo(onChange)} />
    </label>`;
}

/** One of a few values, side by side. */
export function Choice({
  label,
  value,
  onChange,
  options,
}: Input<string> & { readonly options: readonly Option[] }): Content {
  const buttons = options.map(optionOf).map(
    (each) => html`
      <button type="button" aria-pressed=${each.value === value} onClick=${() => onChange(each.value)}>${each.label}</button>`,
  );
  return html`<div class="choice" role="group" aria-label=${label}>${buttons}</div>`;
}
