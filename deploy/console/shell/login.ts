import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { asApiError } from '../client/api.ts';
import { type Arrival, logIn, type Proof, startSingleSignOn } from '../client/session.ts';
import { loadUser } from '../client/user.ts';
import { PASSWORD_HINT } from '../model/password.ts';
import { Button } from '../parts/button.ts';
import { Choice, Field } from '../parts/field.ts';
import { type Content, html } from '../parts/html.ts';
import { Notice } from '../parts/states.ts';

const WAYS = ['Password', 'Invitation', 'Token'];
const NO_VALUES = { User: '', Password: '', Invitation: '', Token: '' };
type Values = typeof NO_VALUES;

function proofOf(way: string, { User, Password, Invitation, Token }: Values): Proof {
  if (way === 'Token') return { Token: Token.trim() };
  return way === 'Invitation' ? { Invitation: Invitation.trim(), Password } : { User, Password };
}

function fieldsOf(way: string, values: Values, set: (values: Values) => void): Content {
  const field = (key: keyof Values, more: Partial<Parameters<typeof Field>[0]> = {}): Content =>
    h(Field, {
      key: `${way} ${key}`,
      label: key,
      value: values[key],
      onChange: (value) => set({ ...values, [key]: value }),
      ...more,
    });
  if (way === 'Token') return field('Token', { type: 'password', placeholder: 'shoal_token_…' });
  if (way === 'Password')
    return [
      field('User', { autocomplete: 'username' }),
      field('Password', { type: 'password', autocomplete: 'current-password' }),
    ];
  return [
    field('Invitation', { placeholder: 'shoal_invitation_…' }),
    field('Password', {
      label: 'New password',
      type: 'password',
      autocomplete: 'new-password',
      hint: PASSWORD_HINT,
    }),
  ];
}

export function LoginPage({ SingleSignOn, Invitation = '', Failure }: Partial<Arrival>): Content {
  const [way, setWay] = useState(Invitation === '' ? 'Password' : 'Invitation');
  const [values, setValues] = useState({ ...NO_VALUES, Invitation });
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState(Failure);
  useEffect(() => setError(Failure), [Failure]);
  const attempt = (work: Promise<void>): void => {
    setBusy(true);
    setError(undefined);
    void work
      .catch((failure: unknown) => setError(asApiError(failure).message))
      .finally(() => setBusy(false));
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (!isBusy) attempt(logIn(proofOf(way, values)).then(() => loadUser()));
  };
  return html`
    <form class="card login" onSubmit=${submit}>
      <img src="/assets/icon.svg" alt="" />
      <div><h1>Log in to Shoal</h1><p class="muted">${location.hostname}</p></div>
      ${h(Choice, { label: 'Log in with', options: WAYS, value: way, onChange: setWay })}
      ${fieldsOf(way, values, setValues)}
      ${error !== undefined && h(Notice, { tone: 'error' }, error)}
      ${h(Button, { label: 'Log in', kind: 'primary', icon: isBusy ? 'busy' : undefined })}
      ${SingleSignOn && h(Button, { label: 'Use single sign-on', onClick: () => attempt(startSingleSignOn()) })}
    </form>`;
}
