import type { AddedReceiverView, AddedSilenceView } from '#proto/api/alerts.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import {
  booleanField,
  decodeBody,
  givenCountField,
  objectField,
  oneOf,
  textField,
  textListField,
} from '#proto/api/specs/fields.ts';
import type { Clock } from '#proto/base/clock.ts';
import { refused } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { RECEIVER_FORMATS } from '#proto/types/alert.ts';
import { PROBLEM_KINDS } from '#proto/types/problem.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../../api/manager.ts';
import { wantedBy } from '../../orchestrator/certificates/wanted.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { CallReceiver } from './delivery/call.ts';
import { callOf, testMessage } from './delivery/messages.ts';
import type { AlertSettings } from './settings.ts';
import { findReceiver, type ReceiverRequest, type SilenceRequest } from './settings.ts';
import { alertViews, receiverView, silenceView } from './view.ts';

export type AlertManager = ManagerApiModules & {
  readonly control: { readonly alerts: AlertSettings };
  readonly callReceiver: CallReceiver;
};

const receiverRequest = objectField<ReceiverRequest, BodyOf<'POST /shoal/alert-receivers'>>({
  name: ['Name', textField],
  url: ['URL', textField],
  format: ['Format', oneOf('format', RECEIVER_FORMATS)],
  projects: ['Projects', textListField],
  level: ['Level', oneOf('level', ['warning', 'error'])],
  intervalSeconds: ['IntervalSeconds', givenCountField],
  getsDeployments: ['Deployments', booleanField],
});

const silenceRequest = objectField<SilenceRequest, BodyOf<'POST /shoal/alert-silences'>>({
  name: ['Name', textField],
  project: ['Project', textField],
  kind: ['Kind', oneOf('kind of alerts', PROBLEM_KINDS)],
  seconds: ['Seconds', givenCountField],
  comment: ['Comment', textField],
});

export function alertRoutes(
  handlers: Handlers<AlertManager>,
  { clock }: Pick<ClusterApiModules<AlertManager>, 'clock'>,
): Route[] {
  return [
    implement(
      'GET /shoal/alerts',
      handlers.reads((view) => json(alertViews(view, clock.wallMs()))),
    ),
    ...receiverRoutes(handlers, clock),
    ...silenceRoutes(handlers),
  ];
}

function receiverRoutes({ reads, writes }: Handlers<AlertManager>, clock: Clock): Route[] {
  return [
    implement(
      'GET /shoal/alert-receivers',
      reads((view) => json([...view.alertReceivers.all()].map(receiverView))),
    ),
    implement('POST /shoal/alert-receivers', writes(addReceiver)),
    implement(
      'POST /shoal/alert-receivers/{name}/test',
      writes((manager, request) => testReceiver(manager, request, clock.wallMs())),
    ),
    implement(
      'DELETE /shoal/alert-receivers/{name}',
      writes(({ control }, { ref }) => control.alerts.removeReceiver(ref).then(() => emptyReply())),
    ),
  ];
}

function silenceRoutes({ reads, writes }: Handlers<AlertManager>): Route[] {
  return [
    implement(
      'GET /shoal/alert-silences',
      reads((view) => json([...view.alertSilences.all()].map(silenceView))),
    ),
    implement('POST /shoal/alert-silences', writes(addSilence)),
    implement(
      'DELETE /shoal/alert-silences/{id}',
      writes(({ control }, { ref }) => control.alerts.removeSilence(ref).then(() => emptyReply())),
    ),
  ];
}

async function addReceiver(
  { control }: AlertManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/alert-receivers'>> {
  const receiver = await control.alerts.addReceiver(
    decodeBody(receiverRequest, await request.json<unknown>()),
  );
  request.note({ object: receiver.id });
  const key = receiver.secret?.signingKey;
  const view: AddedReceiverView = { ...receiverView(receiver), ...(key && { Secret: `whsec_${key}` }) };
  return json(view, 201);
}

async function testReceiver(
  manager: AlertManager,
  { ref, signal }: ApiRequest,
  nowMs: number,
): Promise<Answer<'POST /shoal/alert-receivers/{name}/test'>> {
  const view = manager.store.view();
  const receiver = findReceiver(view, ref);
  const { id, format, secret } = receiver;
  const call = secret && callOf(format, secret, testMessage(view, id, nowMs), nowMs);
  const error = call ? (await manager.callReceiver(call, signal))?.error : receiverView(receiver).Error;
  if (error !== undefined) throw refused(`receiver ${id} did not get the test: ${error}`);
  await manager.control.alerts.markWorking(receiver);
  return emptyReply();
}

async function addSilence(
  { control, store }: AlertManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/alert-silences'>> {
  const wanted = decodeBody(silenceRequest, await request.json<unknown>());
  const silence = await control.alerts.addSilence(wanted, request.caller.name);
  request.note({ object: silence.id });
  const { name } = silence;
  const isUnknown = name !== undefined && !isSubjectName(store.view(), name);
  const Warning = `no node, stack, service, volume or host has the name ${name} now, so nothing is silenced yet`;
  const view: AddedSilenceView = { ...silenceView(silence), ...(isUnknown && { Warning }) };
  return json(view, 201);
}

/** Whether an alert has this name as its subject or stack, or something has it that can get an alert. */
function isSubjectName(view: StoreView, name: string): boolean {
  return [
    'cluster',
    ...[...view.nodes.all()].map(({ id, description }) => description?.hostname || id),
    ...[...view.services.all()].flatMap((service) => [service.spec.name, stackOf(service)]),
    ...[...view.services.withRoutes.all()].flatMap(({ spec }) => wantedBy(view, spec).map(([host]) => host)),
    ...[...view.volumes.all()].map(({ id }) => id),
    ...[...view.alertReceivers.all()].map(({ id }) => id),
    ...[...view.alerts.all()].flatMap(({ subject }) => [subject.name, subject.stack]),
  ].includes(name);
}
