import { Mutex } from '#proto/base/mutex.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import { Issuers } from './issuer.ts';
import { Jobs } from './jobs.ts';
import type { OidcModules } from './modules.ts';
import { People } from './people.ts';
import { ProviderSettings } from './provider.ts';
import { Rules } from './rules.ts';

const CHANGES_WAITING_MAX = 1_000;

/** Single sign-on and trusted CI jobs. Works only on the leader. Import it on demand: it loads jose and openid-client. */
export interface Oidc {
  readonly provider: ProviderSettings;
  readonly people: People;
  readonly rules: Rules;
  readonly jobs: Jobs;
}

export function openOidc(given: Omit<OidcModules, 'issuers' | 'mutex'>, sendHttp: SendHttp): Oidc {
  const mutex = new Mutex({ callsMax: CHANGES_WAITING_MAX });
  const modules = { ...given, mutex, issuers: new Issuers(given.clock, sendHttp) };
  return {
    provider: new ProviderSettings(modules),
    people: new People(modules),
    rules: new Rules(modules),
    jobs: new Jobs(modules),
  };
}
