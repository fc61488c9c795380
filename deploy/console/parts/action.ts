import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ApiError } from '#proto/api/client.ts';
import type { Action as Right } from '#proto/http/access.ts';
import { asApiError } from '../client/api.ts';
import { Cell, useCell } from '../client/cell.ts';
import { announceChanges, useConnection } from '../client/live.ts';
import { useApi } from '../client/use-api.ts';
import { may } from '../client/user.ts';
import { commandLine } from '../model/format.ts';
import { Button, type ButtonProps } from './button.ts';
import { Command } from './command.ts';
import { Dialog } from './dialog.ts';
import { type Content, html } from './html.ts';
import { Notice, Skeleton } from './states.ts';

/** Something that changes the cluster. `Values` are those of its form. */
export interface Action<Values extends object = object> {
  /** Such as `Scale shop_web`. */
  readonly title: string;
  /** The label of the button that carries it out. */
  readonly confirm: string;
  readonly isDangerous?: boolean;
  readonly initial: Values;
  readonly fields?: (values: Values, set: (changes: Partial<Values>) => void) => Content;
  /** Returns what the form still lacks. Until it returns undefined, there is no plan and no command. */
  readonly lacks?: (values: Values) => string | undefined;
  /** Returns the words of the command that does the same, or a line that is quoted already. */
  readonly command: (values: Values) => readonly string[] | string;
  /** Returns what would happen, and changes nothing. If it throws, the action cannot be confirmed. */
  readonly plan: (values: Values, signal: AbortSignal) => Content | Promise<Content>;
  /** Returns true while the plan has a danger whose box is not ticked. */
  readonly hasOpenDanger?: (values: Values) => boolean;
  /** Carries it out, and returns what has happened. */
  readonly run: (values: Values) => Promise<Content>;
}

interface ActionButtonProps<Values extends object> extends Omit<ButtonProps, 'onClick'> {
  readonly right: Right;
  readonly project?: string | undefined;
  /** Called at the click. */
  readonly action: () => Action<Values>;
}

/** Exactly one of the fields is present. */
interface Outcome {
  readonly content?: Content;
  readonly error?: string;
}

/** A plan waits this long for the next key. */
const TYPING_MS = 300;
const NO_REPLY =
  'The manager has not responded, so it is unknown whether this was done. Check that before you try again.';
const NOT_LIVE = 'The cluster is not responding. This is the last known state.';

/** The shell shows the dialog, so that it outlasts the row of an object that it removes. */
const openDialog = new Cell<Content>(undefined);

function close(): void {
  openDialog.set(undefined);
}

addEventListener('hashchange', close);

/** A button that opens the dialog of an action. Users without the right do not get it. */
export function ActionButton<Values extends object>({
  right,
  project,
  action,
  ...look
}: ActionButtonProps<Values>): Content {
  const onClick = (): void => openDialog.set(h(ActionDialog<Values>, { action: action() }));
  return may(right, project) && h(Button, { ...look, onClick });
}

export function OpenAction(): Content {
  useEffect(() => close, []);
  return useCell(openDialog);
}

async function outcomeOf(work: () => Content | Promise<Content>, noReply?: string): Promise<Outcome> {
  try {
    return { content: await work() };
  } catch (error) {
    const isUnanswered = error instanceof ApiError && error.status === 0;
    return { error: (isUnanswered ? noReply : undefined) ?? asApiError(error).message };
  }
}

/** Returns the plan for exactly these values; undefined until it has arrived. It is made again when `isLive` changes. */
function usePlan<Values extends object>(
  action: Action<Values>,
  values: Values,
  isLive: boolean,
): Outcome | undefined {
  const [plan, setPlan] = useState<Outcome & { readonly values: Values }>();
  useEffect(() => {
    if (action.lacks?.(values) !== undefined) return undefined;
    const ended = new AbortController();
    const ask = async (): Promise<void> => {
      const outcome = await outcomeOf(() => action.plan(values, ended.signal));
      if (!ended.signal.aborted) setPlan({ ...outcome, values });
    };
    const timer = setTimeout(ask, values === action.initial ? 0 : TYPING_MS);
    return () => {
      clearTimeout(timer);
      ended.abort();
    };
  }, [action, values, isLive]);
  return plan?.values === values ? plan : undefined;
}

function ActionDialog<Values extends object>({ action }: { readonly action: Action<Values> }): Content {
  const [values, setValues] = useState(action.initial);
  const [isBusy, setBusy] = useState(false);
  const [result, setResult] = useState<Outcome>();
  const isLive = useConnection() === 'live';
  const isDone = result !== undefined && result.error === undefined;
  // Without a connection, the reply may never come.
  const isLocked = isBusy && isLive;
  const plan = usePlan(action, values, isLive);
  const isReady =
    plan !== undefined && plan.error === undefined && !isBusy && !action.hasOpenDanger?.(values);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!isReady) return;
    setBusy(true);
    setResult(await outcomeOf(() => action.run(values), NO_REPLY));
    setBusy(false);
    announceChanges();
  };
  const change = (changes: Partial<Values>): void => {
    setValues((old) => ({ ...old, ...changes }));
    setResult(undefined);
  };
  const kind = action.isDangerous ? 'danger' : 'primary';
  const form = html`
    <form onSubmit=${submit}>
      <div class="dialog-body">
        ${action.fields?.(values, change)}
        ${preview(action, values, plan)}
        ${result?.error !== undefined && h(Notice, { tone: 'error' }, result.error)}
      </div>
      <footer>
        ${h(Button, { label: 'Cancel', isDisabled: isLocked, onClick: close })}
        ${h(Button, { label: action.confirm, kind, isDisabled: !isReady, icon: isBusy ? 'busy' : undefined })}
      </footer>
    </form>`;
  const body = isDone ? h(Result, { isLive }, result.content) : form;
  return h(
    Dialog,
    { label: action.title, onClose: close, isBusy: isLocked },
    html`<h2>${action.title}</h2>`,
    body,
  );
}

function preview<Values extends object>(
  action: Action<Values>,
  values: Values,
  plan: Outcome | undefined,
): Content {
  const lack = action.lacks?.(values);
  if (lack !== undefined) return html`<p class="muted">${lack}</p>`;
  const command = action.command(values);
  const refusal = plan?.error !== undefined && h(Notice, { tone: 'error' }, plan.error);
  return html`
    <section aria-live="polite">${h(PlanHeading, {})}${plan ? refusal || plan.content : h(Skeleton, {})}</section>
    <section>
      <h3>The same as a command</h3>
      ${h(Command, { text: typeof command === 'string' ? command : commandLine(command) })}
    </section>`;
}

/** A cluster without a name is known by the address of its console. */
function PlanHeading(): Content {
  const cluster = useApi('GET /shoal/access/whoami', { query: { cluster: true } }).data?.Cluster;
  return html`<h3>What will happen on cluster ${cluster?.Name ?? location.host}${cluster?.Trial && ' (trial)'}</h3>`;
}

function focus(element: HTMLElement | null): void {
  element?.focus();
}

function Result({ isLive, children }: { readonly isLive: boolean; readonly children?: Content }): Content {
  return html`
    <div class="dialog-body" role="status" tabindex="-1" ref=${focus}>
      ${typeof children === 'string' ? h(Notice, { tone: 'good' }, children) : children}
      ${!isLive && h(Notice, { tone: 'warning' }, NOT_LIVE)}
    </div>
    <footer>${h(Button, { label: 'Close', kind: 'primary', onClick: close })}</footer>`;
}
