import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import { invalid } from '#proto/base/errors.ts';
import { withSecondWriterAccepted } from '#proto/types/acceptance.ts';
import { type AcceptOpts, acceptOption, yesOption } from '../confirm.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { maybeAwaitCopies } from '../lifecycle/stopping.ts';
import { followProgress } from '../progress/service.ts';
import { rollBack } from '../revisions/service-revisions.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { acceptsSecondWriter } from './second-writer.ts';

/** `shoal scale` and `shoal service scale`. */
export function scaleCommand(): Command {
  return withProjectOptions(new Command('scale'))
    .argument('<service=replicas...>')
    .description('Set how many replicas services have')
    .option('-d, --detach', 'do not wait until they have converged', false)
    .addOption(yesOption())
    .addOption(acceptOption())
    .action(scale);
}

export function addScale(service: Command): void {
  service.addCommand(scaleCommand());
}

export function addRollback(service: Command): void {
  service
    .command('rollback <service> [revision]')
    .description('Restore the spec before the last change, or a revision that "shoal service history" lists')
    .option('-d, --detach', 'do not wait until it has converged', false)
    .action(
      async (name: string, revision: string | undefined, opts: { detach: boolean }, command: Command) => {
        const client = clientFor(command);
        if (revision === undefined)
          return change(client, name, (spec) => spec, opts.detach, { rollback: 'previous' });
        await rollBack(client, name, revision, opts.detach);
      },
    );
}

/** Checks all arguments before scaling the first service. */
async function scale(
  items: readonly string[],
  opts: AcceptOpts & { detach: boolean },
  command: Command,
): Promise<void> {
  const client = clientFor(command);
  const wanted = new Map(items.map(scaleOf));
  const accepting = new Map<string, ServiceJson>();
  const scaled = new Map<ServiceJson, number>();
  for (const [name, replicas] of wanted) {
    const service = await callApi(client, 'GET /services/{id}', { id: name });
    const { Spec } = service;
    scaled.set(service, replicas);
    if (!Spec.Mode.Replicated) throw invalid(`${name}: scale can only be used with replicated mode`);
    const after = { ...Spec, Mode: { Replicated: { Replicas: replicas } } };
    if (await acceptsSecondWriter(client, service, after, opts)) accepting.set(name, service);
  }
  for (const [name, Replicas] of wanted) {
    const asked = accepting.get(name);
    const scaledSpec = (spec: ServiceSpecJson): object => ({
      ...spec,
      ...(asked && { Labels: withSecondWriterAccepted(spec.Labels) }),
      Mode: { Replicated: { Replicas } },
    });
    // A danger was accepted for the version that the question was about.
    await change(client, name, scaledSpec, opts.detach, asked && { version: asked.Version.Index });
  }
  if (!opts.detach)
    for (const [service, replicas] of scaled) await maybeAwaitCopies(client, service, replicas);
}

/** For example `web=3`. */
function scaleOf(item: string): readonly [string, number] {
  const [, name, replicas] = /^([^=]+)=(\d+)$/.exec(item) ?? [];
  if (name !== undefined) return [name, Number(replicas)];
  throw invalid(`invalid scale specifier ${JSON.stringify(item)}: expected SERVICE=REPLICAS, such as web=3`);
}

async function change(
  client: EngineClient,
  name: string,
  build: (spec: ServiceSpecJson) => object,
  detach: boolean,
  extra: { readonly rollback?: 'previous'; readonly version?: number } = {},
): Promise<void> {
  const service = await callApi(client, 'GET /services/{id}', { id: name });
  const query = { version: service.Version.Index, registryAuthFrom: 'spec', ...extra };
  const { Warnings } = await callApi(client, 'POST /services/{id}/update', {
    id: service.ID,
    query,
    body: build(service.Spec),
  });
  for (const warning of Warnings ?? []) console.error(warning);
  console.log(name);
  if (!detach) await followProgress(client, service.ID, { earlierVersion: service.Version.Index });
}
