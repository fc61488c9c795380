import { readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { callApi } from '#proto/api/client.ts';
import type { DnsGiftJson, DnsNameView, DnsPlanView } from '#proto/api/dns.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { decodeText } from '#proto/base/env-file.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { askToConfirm } from '../confirm.ts';
import { errorText } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { awaitNothingMissing } from '../progress/polling.ts';
import { withProgress } from '../progress/waiting.ts';
import { printPlan } from './text.ts';

export interface EnableOpts {
  readonly secretFile?: string;
  readonly server?: string;
  readonly ttl?: string;
  readonly except: readonly string[];
  readonly zone?: string;
  readonly certificatesOnly?: boolean;
  readonly records?: boolean;
  readonly dryRun: boolean;
  readonly yes: boolean;
}

const MS_PER_NAME = 1_000;

/** `shoal dns enable`. It may be repeated, and keeps the settings that are not given. */
export async function enable(
  client: EngineClient,
  Provider: string | undefined,
  opts: EnableOpts,
): Promise<void> {
  const settings = {
    ...{ Provider, Server: opts.server, TTL: opts.ttl, Except: opts.except },
    Secret: opts.secretFile === undefined ? undefined : await readSecret(opts.secretFile),
    Records: opts.certificatesOnly ? false : opts.records,
  };
  const plan = await withProgress(
    'trying the login',
    callApi(client, 'POST /shoal/dns/try', { body: { ...settings, Zone: opts.zone } }),
  );
  printPlan(plan);
  if (opts.dryRun) return;
  if (
    plan.Records &&
    !(await askToConfirm('Let Shoal keep these records, and create those of new hosts?', opts.yes))
  )
    throw new ShoalError('CANCELLED', 'nothing was changed');
  await callApi(client, 'POST /shoal/dns', { body: { ...settings, Names: giftsOf(plan) } });
  if (!plan.Records)
    return console.log('Certificates for wildcards use this login. Shoal changes no A or AAAA record.');
  await awaitRecords(client, plan);
  console.log('DNS follows the cluster: "shoal dns status" shows the records.');
}

async function readSecret(file: string): Promise<string> {
  const secret = decodeText(file === '-' ? await buffer(process.stdin) : readFileSync(file));
  if (secret.trim() === '')
    throw invalid(`--secret-file ${file} is empty: expected an API token or a TSIG key`);
  return secret;
}

export function giftsOf({ Names }: DnsPlanView): DnsGiftJson[] {
  return Names.filter(({ State }) => State === 'managed').map(({ Name, Now, Inherited }) => ({
    Name,
    Addresses: Inherited ? [] : Now,
  }));
}

async function awaitRecords(client: EngineClient, plan: DnsPlanView): Promise<void> {
  const given = new Set(giftsOf(plan).map(({ Name }) => Name));
  const faultOf = ({ Name, Pending, Foreign, Error: error }: DnsNameView): string[] => {
    if (error !== undefined || Pending) return [`${Name}: ${error ?? 'its records are not set yet'}`];
    return given.has(Name) && Foreign.length > 0 ? [`${Name}: its records were edited after the plan`] : [];
  };
  await awaitNothingMissing(
    'setting the records',
    MINUTE_MS + plan.Names.length * MS_PER_NAME,
    async (signal) => {
      const { Records, Names } = await callApi(client, 'GET /shoal/dns', { signal });
      return Records ? Names.flatMap(faultOf) : ['the records were turned off meanwhile'];
    },
  ).catch((error: unknown) => {
    throw refused(
      `${errorText(error)}\nThe login is stored, and the leader keeps trying: see "shoal dns status", or run "shoal dns disable"`,
    );
  });
}
