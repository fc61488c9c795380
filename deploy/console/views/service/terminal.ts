import { h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useParameter } from '../../client/address.ts';
import { asApiError } from '../../client/api.ts';
import { commandLine } from '../../model/format.ts';
import type { TaskRow } from '../../model/service/tasks.ts';
import { commandWords } from '../../model/service/words.ts';
import type { State } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { Checkbox, Field } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';
import { type ServiceProps, useServiceTasks } from './context.ts';

interface Session {
  readonly task: TaskRow;
  readonly words: readonly string[];
  readonly hasScreenReader: boolean;
}

/** In the browser's storage. The mode is a choice, because it slows the terminal down. */
const SCREEN_READER_KEY = 'shoal.screen-reader';

/** A command in a running task. An address never starts one: that takes the user's own click. */
export function TerminalTab({ service }: ServiceProps): Content {
  const { rows } = useServiceTasks(service);
  const [session, setSession] = useState<Session>();
  if (session !== undefined) return h(Screen, { session, onClose: () => setSession(undefined) });
  return loaded(rows, (all) =>
    h(Chooser, {
      service: service.Spec.Name,
      tasks: all.filter(({ isRunning }) => isRunning),
      onOpen: setSession,
    }),
  );
}

interface ChooserProps {
  readonly service: string;
  readonly tasks: readonly TaskRow[];
  readonly onOpen: (session: Session) => void;
}

function Chooser({ service, tasks, onOpen }: ChooserProps): Content {
  const [wanted, setWanted] = useParameter('task');
  const [command, setCommand] = useState('sh');
  const [hasScreenReader, setScreenReader] = useState(localStorage.getItem(SCREEN_READER_KEY) === 'true');
  const task = tasks.find(({ id }) => id === wanted) ?? tasks[0];
  if (task === undefined)
    return h(
      Card,
      {},
      h(Empty, { icon: 'terminal', title: 'No task runs' }, html`<p>The overview tells why.</p>`),
    );
  const words = commandWords(command) ?? [];
  const options = tasks.map(({ id, name, node }) => ({ value: id, label: `${name} on ${node}` }));
  const place = /\.\d+$/.test(task.name) ? [task.name] : ['--node', task.node ?? '', service];
  const submit = (event: Event): void => {
    event.preventDefault();
    localStorage.setItem(SCREEN_READER_KEY, `${hasScreenReader}`);
    onOpen({ task, words, hasScreenReader });
  };
  return h(
    Card,
    { title: 'Terminal', note: 'The audit log records who has opened it' },
    wanted !== '' &&
      wanted !== task.id &&
      h(Notice, { tone: 'warning' }, 'The task of this address does not run any more.'),
    html`
      <form class="row service-chooser" onSubmit=${submit}>
        ${h(Field, { label: 'Task', value: task.id, options, onChange: setWanted })}
        ${h(Field, { label: 'Command', value: command, onChange: setCommand })}
        ${h(Button, { label: 'Open terminal', icon: 'terminal', kind: 'primary', isDisabled: words.length === 0 })}
      </form>`,
    h(Checkbox, {
      label: 'Let a screen reader read the output',
      value: hasScreenReader,
      onChange: setScreenReader,
    }),
    words.length === 0
      ? html`<p class="muted">Enter a command, and close its quotes.</p>`
      : h(Command, { text: commandLine(['shoal', 'service', 'exec', ...place, '--', ...words]) }),
  );
}

function Screen({ session, onClose }: { readonly session: Session; readonly onClose: () => void }): Content {
  const holder = useRef<HTMLDivElement>(null);
  const [state, setState] = useState<State>({ tone: 'busy', text: 'connecting' });
  const [error, setError] = useState<string>();
  useEffect(() => {
    const ended = new AbortController();
    const run = async (): Promise<void> => {
      const { runInTerminal } = await import('./terminal-session.ts');
      const onOpen = (): void => setState({ tone: 'good', text: 'connected' });
      const element = holder.current as HTMLDivElement;
      const { task, ...opts } = session;
      const code = await runInTerminal({ element, taskId: task.id, ...opts, onOpen }, ended.signal);
      setState({ tone: code === 0 ? 'done' : 'error', text: `exit status ${code}` });
    };
    run().catch((failure: unknown) => {
      setState({ tone: 'error', text: 'not connected' });
      setError(asApiError(failure).message);
    });
    return () => ended.abort();
  }, [session]);
  const actions = html`
    <span role="status">${h(Badge, state)}</span>${h(Button, { label: 'Close', icon: 'close', onClick: onClose })}`;
  const note = html`<kbd>Shift</kbd> + <kbd>Tab</kbd> leaves the terminal`;
  return html`
    ${error !== undefined && h(Notice, { tone: 'error' }, error)}
    ${h(Card, { title: `${session.task.name} on ${session.task.node}`, note, actions, isFlush: true }, html`<div class="service-terminal"><div ref=${holder} /></div>`)}`;
}
