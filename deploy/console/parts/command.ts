import { h } from 'preact';
import { useState } from 'preact/hooks';
import { Button } from './button.ts';
import { type Content, html } from './html.ts';

const CONFIRMED_MS = 1_500;

/** A command, or another text to copy. `commandLine` quotes words. */
export function Command({ text }: { readonly text: string }): Content {
  const [isCopied, setCopied] = useState(false);
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), CONFIRMED_MS);
  };
  const look = isCopied
    ? ({ label: 'Copied', icon: 'done' } as const)
    : ({ label: 'Copy', icon: 'copy' } as const);
  // The lines of a file must not be wrapped. They scroll instead, also by keyboard.
  const file = text.includes('\n') && { class: 'file', tabindex: 0 };
  return html`
    <div class="command">
      <code ...${file}>${text}</code>${h(Button, { ...look, kind: 'quiet', isIconOnly: true, onClick: () => void copy() })}
    </div>`;
}
