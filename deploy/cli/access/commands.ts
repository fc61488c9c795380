import type { Command } from 'commander';
import { consoleCommand } from './console.ts';
import { credentialCommand, tokenCommand } from './credentials.ts';
import { loginCommand } from './login.ts';
import { portCommand } from './port.ts';
import { logoutCommand, whoamiCommand } from './session.ts';
import { userCommand } from './users.ts';

/** Returns the commands for the HTTPS port, the console, logins, users and credentials. */
export function accessCommands(): Command[] {
  return [
    portCommand(),
    consoleCommand(),
    loginCommand(),
    logoutCommand(),
    whoamiCommand(),
    userCommand(),
    tokenCommand(),
    credentialCommand(),
  ];
}
