import { Option } from 'commander';
import { systemClock } from '#proto/base/clock.ts';
import { defaultAudience } from '#proto/types/access/oidc.ts';
import type { LoginMethod } from '../access/methods.ts';
import { deviceLogin } from './device-login.ts';
import { loginCall } from './login-call.ts';

/* What needs a server or jose is loaded on demand: every command would start later. */

export const BY_SSO: LoginMethod = {
  options: () => [
    new Option('--sso', 'log in by single sign-on, in a browser'),
    new Option('--device', 'log in by single sign-on, with a code to confirm on another device'),
  ],
  isChosen: ({ sso, device }) => sso === true || device === true,
  async exchange(exchange) {
    if (exchange.opts.device) return await deviceLogin(loginCall(exchange), systemClock);
    const { browserLogin } = await import('./browser-login.ts');
    return await browserLogin(loginCall(exchange));
  },
};

export const BY_JOB: LoginMethod = {
  options: () => [
    new Option(
      '--ci',
      "log in for 15 minutes with a CI job's token: that of GitHub Actions, or SHOAL_ID_TOKEN",
    ),
    new Option(
      '--audience <text>',
      'with --ci: the audience to ask GitHub for (default: shoal:HOST)',
    ).implies({ ci: true }),
    new Option('--rule <name>', 'with --ci: the rule to use, if several accept the job').implies({
      ci: true,
    }),
  ],
  isChosen: ({ ci }) => ci === true,
  async exchange(exchange) {
    const { audience, rule } = exchange.opts;
    if (audience !== undefined && process.env['SHOAL_ID_TOKEN'])
      throw new Error(
        '--audience cannot change the token in SHOAL_ID_TOKEN: set the audience where the job asks for it',
      );
    const { jobLogin } = await import('./job-login.ts');
    const job = { audience: audience ?? defaultAudience(exchange.host), rule };
    return await jobLogin(loginCall(exchange), job, process.env);
  },
};
