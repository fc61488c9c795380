export interface LoginStep {
  readonly text: string;
  readonly command: readonly string[];
}

/** Returns how the user of the console gets a login for the command line. docs/guides/audit.md lists the prefixes of names. */
export function loginStep(user: string, host: string): LoginStep {
  const text = 'From your own machine. On a manager, you need no login.';
  const login = ['shoal', 'login', host];
  if (!user.includes(':')) return { text, command: [...login, '--user', user] };
  if (user.startsWith('sso:')) return { text, command: [...login, '--sso'] };
  if (user.startsWith('token:')) return { text, command: [...login, '--token-stdin'] };
  return {
    text: 'On a manager, you need no login. For your own machine, this prints the command that logs you in.',
    command: ['shoal', 'user', 'create', 'me', '--role', 'administrator'],
  };
}
