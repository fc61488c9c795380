import { h } from 'preact';
import { useId } from 'preact/hooks';
import { LIMITS } from '#proto/base/limits.ts';
import { NO_VALUE, type SecretValue, valueText } from '../../model/lists/secrets.ts';
import { Button } from '../../parts/button.ts';
import { type Content, html } from '../../parts/html.ts';

interface ValueFieldProps {
  readonly label: string;
  readonly value: SecretValue;
  readonly onChange: (value: SecretValue) => void;
}

/** Takes the value of a secret byte for byte: typed, pasted, or from a file. It is never shown. */
export function ValueField({ label, value, onChange }: ValueFieldProps): Content {
  const id = useId();
  const note = html`<span id="${id}-note" class="muted small">${valueText(value)}</span>`;
  if ('file' in value || /[\r\n]/.test(value.text))
    return html`
      <div class="field" role="group" aria-label=${label}>
        <b>${label}</b>
        <div class="row">${note}${h(Button, { label: 'Clear', icon: 'close', onClick: () => onChange(NO_VALUE) })}</div>
      </div>`;
  // An input replaces or drops line breaks, so a text that has some must not pass through it.
  const insert = (event: Event, transfer: DataTransfer | null): void => {
    const text = transfer?.getData('text/plain') ?? '';
    if (!/[\r\n]/.test(text)) return;
    event.preventDefault();
    const { value: old, selectionStart, selectionEnd } = event.currentTarget as HTMLInputElement;
    onChange({ text: `${old.slice(0, selectionStart ?? 0)}${text}${old.slice(selectionEnd ?? old.length)}` });
  };
  const read = async ({ currentTarget }: Event): Promise<void> => {
    const file = (currentTarget as HTMLInputElement).files?.[0];
    if (file === undefined) return;
    // A file that is cut here is too large, and is refused.
    const bytes = new Uint8Array(await file.slice(0, LIMITS.secretBytesEnd).arrayBuffer());
    onChange({ file: file.name, bytes });
  };
  return html`
    <div class="field">
      <label for=${id}>${label}</label>
      <input id=${id} type="password" autocomplete="off" aria-describedby="${id}-note" value=${value.text}
        onInput=${({ currentTarget }: Event) => onChange({ text: (currentTarget as HTMLInputElement).value })}
        onPaste=${(event: ClipboardEvent) => insert(event, event.clipboardData)}
        onDrop=${(event: DragEvent) => insert(event, event.dataTransfer)} />
      ${note}
    </div>
    <div class="field">
      <label for="${id}-file">Or a file</label>
      <input id="${id}-file" type="file" onChange=${read} />
    </div>`;
}
