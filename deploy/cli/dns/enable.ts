import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { callApi } from '#proto/api/client.ts';
import type { DnsGiftJson, DnsNameView, DnsPlanView } from '#proto/api/dns.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { printPlanHeading } from '../cluster-name.ts';
import { confirm } from '../confirm.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import { awaitNothingMissing } from '../progress/polling.ts';
import { withProgress } from '../progress/waiting.ts';
import { readTextFile } from '../text-file.ts';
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
const SHOWN_FAILURES_MAX = 5;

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
  await printPlanHeading(client);
  printPlan(plan);
  if (opts.dryRun) return;
  if (
    plan.Records &&
    !(await confirm(client, 'critical', 'Let Shoal keep these records, and create those of new hosts?', opts))
  )
    throw new ShoalError('CANCELLED', 'nothing was changed');
  await callApi(client, 'POST /shoal/dns', { body: { ...settings, Names: giftsOf(plan) } });
  if (!plan.Records)
    return console.log('Certificates for wildcards use this login. Shoal changes no A or AAAA record.');
  await awaitRecords(client, plan);
  console.log('DNS follows the cluster: "shoal dns status" shows the records.');
}

async function readSecret(file: string): Promise<string> {
  const bytes = await (file === '-' ? buffer(process.stdin) : readFile(file)).catch(
    (error: NodeJS.ErrnoException) => {
      throw invalid(
        `cannot read --secret-file ${file}: ${error.code === 'ENOENT' ? 'there is no such file' : error.message}`,
      );
    },
  );
  const secret = readTextFile(file, bytes);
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

/** Returns a line for each name that fails or is pending, and the names for which waiting is of no use. */
export function progressOf(
  plan: DnsPlanView,
  names: readonly DnsNameView[],
): Record<'failing' | 'pending' | 'edited', string[]> {
  const given = new Set(giftsOf(plan).map(({ Name }) => Name));
  const working = names.filter((name) => name.Error === undefined);
  return {
    failing: names.flatMap(({ Name, Error: error }) => (error === undefined ? [] : `${Name}: ${error}`)),
    pending: working
      .filter(({ Pending }) => Pending)
      .map(({ Name }) => `${Name}: its records are not set yet`),
    edited: working
      .filter(({ Name, Pending, Foreign }) => !Pending && given.has(Name) && Foreign.length > 0)
      .map(({ Name }) => Name),
  };
}

async function awaitRecords(client: EngineClient, plan: DnsPlanView): Promise<void> {
  let obstacle: string | undefined;
  await awaitNothingMissing(
    {
      activity: 'setting the records',
      deadlineMs: MINUTE_MS + plan.Names.length * MS_PER_NAME,
      see: 'shoal dns status',
    },
    async (reader, showDetails) => {
      const { Records, Names } = await callApi(reader(client), 'GET /shoal/dns');
      const { failing, pending, edited } = progressOf(plan, Names);
      showDetails(failing.slice(0, SHOWN_FAILURES_MAX));
      if (!Records) obstacle = 'the records were turned off meanwhile';
      if (edited.length > 0)
        obstacle = `the records of ${edited.join(', ')} were edited after the plan. The login is stored: run "shoal dns enable" again for a new plan`;
      return obstacle ? [] : [...failing, ...pending];
    },
  ).catch((error: unknown) => {
    throw refused(
      `${errorText(error)}\nThe login is stored, and the leader keeps trying: see "shoal dns status", or run "shoal dns disable"`,
    );
  });
  if (obstacle) throw refused(obstacle);
}
