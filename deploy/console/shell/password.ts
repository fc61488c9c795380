import { h } from 'preact';
import { request } from '../client/api.ts';
import { logIn } from '../client/session.ts';
import { loadUser, login, may } from '../client/user.ts';
import { PASSWORD_HINT, passwordLack } from '../model/password.ts';
import { type Action, ActionButton } from '../parts/action.ts';
import { Field } from '../parts/field.ts';
import type { Content } from '../parts/html.ts';
import { PlanLines } from '../parts/plan.ts';

type Passwords = Readonly<Record<'current' | 'next' | 'repeated', string>>;

/** Only users have a password: tokens and people of single sign-on get no button. */
export function passwordButton(): Content {
  const { user, arrival } = login.value ?? {};
  const hasPassword = arrival?.HasPassword;
  if (user === undefined || hasPassword === undefined) return undefined;
  return h(ActionButton<Passwords>, {
    ...{ label: hasPassword ? 'Change password' : 'Set a password', icon: 'secret', kind: 'quiet' },
    ...{ isIconOnly: true, right: 'account' },
    action: () => (hasPassword ? change() : firstPassword(user.Name)),
  });
}

function form(hasPassword: boolean): Pick<Action<Passwords>, 'initial' | 'fields' | 'lacks' | 'plan'> {
  return {
    initial: { current: '', next: '', repeated: '' },
    fields: (values, set) => {
      const field = (key: keyof Passwords, label: string, hint?: string): Content =>
        h(Field, {
          ...{
            label,
            hint,
            type: 'password',
            value: values[key],
            onChange: (value: string) => set({ [key]: value }),
          },
          autocomplete: key === 'current' ? 'current-password' : 'new-password',
        });
      return [
        hasPassword && field('current', 'Current password'),
        field('next', 'New password', PASSWORD_HINT),
        field('repeated', 'Repeat it'),
      ];
    },
    lacks: ({ current, next, repeated }) =>
      hasPassword && current === '' ? 'Enter your current password.' : passwordLack(next, repeated),
    plan: () =>
      h(PlanLines, { lines: ['Your other logins end, also those of the command line. Tokens stay.'] }),
  };
}

function change(): Action<Passwords> {
  return {
    ...{ title: 'Change your password', confirm: 'Change', ...form(true) },
    command: () => ['shoal', 'user', 'password'],
    run: async ({ current, next }) => {
      await request('POST /shoal/access/password', { body: { Password: current, NewPassword: next } });
      return 'The password is changed.';
    },
  };
}

/** It takes an invitation, so that a stolen login cannot be turned into a password. Administrators make their own. */
function firstPassword(name: string): Action<Passwords> {
  const invitation = {
    title: 'Set a password',
    confirm: 'Set',
    command: () => ['shoal', 'user', 'invite', name],
  };
  const run = async ({ next }: Passwords): Promise<Content> => {
    const { Code } = await request('POST /shoal/access/users/{name}/invite', { name, body: {} });
    await logIn({ Invitation: Code, Password: next });
    await loadUser();
    return 'The password is set.';
  };
  if (may('administer')) return { ...invitation, ...form(false), run };
  const advice = 'Your first password comes with an invitation. Ask an administrator for a new one.';
  return { ...invitation, initial: form(false).initial, plan: () => Promise.reject(new Error(advice)), run };
}
