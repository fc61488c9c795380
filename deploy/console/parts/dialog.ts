import { useLayoutEffect, useRef } from 'preact/hooks';
import { type Content, html } from './html.ts';

interface DialogProps {
  readonly label: string;
  readonly class?: string;
  /** Called for Escape. The owner then stops rendering the dialog. */
  readonly onClose: () => void;
  /** Ignores Escape. */
  readonly isBusy?: boolean;
  readonly children?: Content;
}

/** A modal dialog, open while it is rendered. The browser keeps the focus in it, and gives it back afterwards. */
export function Dialog({ label, class: kind, onClose, isBusy, children }: DialogProps): Content {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  const cancel = (event: Event): void => {
    if (isBusy) event.preventDefault();
  };
  return html`<dialog ref=${ref} class=${kind} aria-label=${label} onCancel=${cancel} onClose=${onClose}>${children}</dialog>`;
}
