import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ServiceSpecJson } from '#proto/api/docker.ts';
import { invalid } from '#proto/base/errors.ts';
import { withSecondWriterAccepted } from '#proto/types/acceptance.ts';
import { type AcceptOpts, acceptOption, yesOption } from '../confirm.ts';
import { clientFor } from '../context.ts';
import { maybeAwaitCopies } from '../lifecycle/stopping.ts';
import { IMAGE } from './options/container.ts';
import type { EditContext } from './options/edits.ts';
import { type Flag, GivenFlags, switchFlag } from './options/flags.ts';
import { editedSpec, SPEC_FLAGS } from './options/table.ts';
import { DETACH, NO_RESOLVE, QUIET, REQUEST_FLAGS, sendSpec, waitUnlessDetached } from './requests.ts';
import { acceptsSecondWriter } from './second-writer.ts';

const ROLLBACK = switchFlag('--rollback', 'restore the spec before the last change');
const WITH_ROLLBACK: readonly Flag<unknown>[] = [ROLLBACK, DETACH, QUIET];

/** Adds `shoal service update`, which has the options of `docker service update` and Shoal's own. */
export function addUpdate(service: Command): void {
  const command = service.command('update <service>').description('Change a service');
  const given = new GivenFlags(command, 'update', [...REQUEST_FLAGS, ROLLBACK, ...SPEC_FLAGS]);
  command
    .addOption(yesOption())
    .addOption(acceptOption())
    .action((name: string, opts: AcceptOpts) =>
      update(name, { client: clientFor(command), given, command: 'update' }, opts),
    );
}

async function update(name: string, context: EditContext, opts: AcceptOpts): Promise<void> {
  const { client, given } = context;
  const isRollback = given.last(ROLLBACK) ?? false;
  if (isRollback && given.flags.some((flag) => !WITH_ROLLBACK.includes(flag)))
    throw invalid('other flags may not be combined with --rollback');
  const service = await callApi(client, 'GET /services/{id}', { id: name });
  const query = {
    version: service.Version.Index,
    // As docker's client sends it. It also tells the manager that the update is no part of a `docker stack deploy`.
    registryAuthFrom: 'spec',
    ...(isRollback && { rollback: 'previous' }),
    ...(given.last(IMAGE) !== undefined && { resolveImage: given.last(NO_RESOLVE) ? '0' : '1' }),
  };
  const spec = await editedSpec({ ...service.Spec }, context);
  // The edit marks removed labels with undefined, which the managers never see.
  const wanted = JSON.parse(JSON.stringify({ ...service.Spec, ...spec })) as ServiceSpecJson;
  const replicas = wanted.Mode.Replicated?.Replicas ?? 0;
  const isAccepted = await acceptsSecondWriter(client, service, wanted, opts);
  const sent = isAccepted ? { ...spec, Labels: withSecondWriterAccepted(wanted.Labels) } : spec;
  await sendSpec('POST /services/{id}/update', { id: service.ID, query }, sent, context);
  console.log(name);
  await waitUnlessDetached(service.ID, context, isRollback ? undefined : service);
  if (!given.last(DETACH)) await maybeAwaitCopies(client, service, replicas);
}
