import { h } from 'preact';
import { useParameter } from '../../client/address.ts';
import { useStatus } from '../../client/live.ts';
import { Button } from '../../parts/button.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';
import { Page } from '../../parts/page.ts';
import { LogViewer } from './viewer.ts';

/** The output of all tasks that the user may read. A name can be typed, because that of a removed service is in no list. */
export function Logs(): Content {
  const [name, setName] = useParameter('name');
  const services = useStatus()?.Services ?? [];
  const known = new Set(services.flatMap(({ Stack, Name }) => [Stack ?? Name, Name]));
  const submit = (event: Event): void => {
    event.preventDefault();
    setName((new FormData(event.currentTarget as HTMLFormElement).get('name') as string).trim());
  };
  const actions = html`
    <form class="row log-source" onSubmit=${submit}>
      <label class="filter">${icon('service')}
        <input key=${name} name="name" list="log-names" defaultValue=${name} autocomplete="off"
          aria-label="Service, stack or task" placeholder="Service, stack or task" />
      </label>
      <datalist id="log-names">${[...known].map((each) => html`<option value=${each} />`)}</datalist>
      ${h(Button, { label: 'Show' })}
    </form>`;
  const subtitle = `The output of ${name || 'all services'}, also of removed tasks and services`;
  return h(Page, { title: 'Logs', subtitle, actions }, h(LogViewer, { names: name ? [name] : [] }));
}
