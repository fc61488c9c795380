import { h } from 'preact';
import { useState } from 'preact/hooks';
import { asApiError, request } from '../client/api.ts';
import { loadUser } from '../client/user.ts';
import { Button } from '../parts/button.ts';
import { Field } from '../parts/field.ts';
import { type Content, html } from '../parts/html.ts';
import { Notice } from '../parts/states.ts';

export function LoginPage(): Content {
  const [User, setUser] = useState('');
  const [Password, setPassword] = useState('');
  const [error, setError] = useState<string>();
  const submit = (event: Event): void => {
    event.preventDefault();
    request('POST', '/shoal/access/session', { body: { User, Password } }).then(
      loadUser,
      (failure: unknown) => setError(asApiError(failure).message),
    );
  };
  return html`
    <form class="card login" onSubmit=${submit}>
      <img src="/assets/icon.svg" alt="" />
      <div><h1>Log in to Shoal</h1><p class="muted">${location.hostname}</p></div>
      ${h(Field, { label: 'User', value: User, onChange: setUser, autocomplete: 'username' })}
      ${h(Field, { label: 'Password', type: 'password', value: Password, onChange: setPassword, autocomplete: 'current-password' })}
      ${error !== undefined && h(Notice, { tone: 'error' }, error)}
      ${h(Button, { label: 'Log in', kind: 'primary' })}
    </form>`;
}
