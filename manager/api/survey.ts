import type { SurveyReply, SurveyRequest } from '#proto/api/node.ts';
import { asWarning } from '#proto/text/deployment-problems.ts';
import type { Node } from '#proto/types/objects.ts';
import { nodeFoldersOf, normalPath } from '#proto/types/volumes/host-folders.ts';
import { newPortsOf } from '../control/preparation/node-ports.ts';
import { storageChangesOf } from '../control/preparation/places/storage.ts';
import { type NodeSurvey, undecidedPathsOf } from '../control/preparation/places/survey.ts';
import { mayBeTied } from '../control/preparation/places/ties.ts';
import { newWritersOf } from '../control/preparation/places/writers.ts';
import type { SpecsRequest } from '../control/preparation/request.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { type StoreView, wholeOf } from '../store/view.ts';
import { type NodeCallModules, nameOf } from './node-call.ts';
import { surveyNode } from './node-survey.ts';

const NAMES_MAX = 5;

export interface SurveyOpts {
  readonly isConfined: boolean;
  readonly signal: AbortSignal;
  /** Throws if the caller may not mount what the request names. Nodes are asked with the manager's rights. */
  readonly authorise: () => void;
}

/** Returns the request with what the nodes know of its data and ports. Asks no node if none of these is new. */
export async function withSurvey<Request extends SpecsRequest>(
  view: StoreView,
  request: Request,
  { isConfined, signal, authorise }: SurveyOpts,
  modules: NodeCallModules,
): Promise<Request> {
  const questions = questionsOf(view, request);
  const isAboutData = questions.Containers || questions.Volumes.length + questions.Paths.length > 0;
  const isAsked = isAboutData || questions.Ports;
  if (isAsked && isConfined) authorise();
  const asked = isAsked ? [...wholeOf(view).nodes.all()].filter(mayAnswer) : [];
  const answers = await Promise.all(
    asked.map((node) => surveyNode(node, questions, signal, modules, surveyOf)),
  );
  signal.throwIfAborted();
  const hasFolders = request.services.some((spec) => nodeFoldersOf(spec).length > 0);
  const nodes = answers.filter((answer) => answer !== undefined);
  return {
    ...request,
    survey: { nodes, isConfined, ...(hasFolders && { usage: await countedUsage(view) }) },
    warnings: [
      ...request.warnings,
      ...silenceWarnings(
        asked.filter((_node, at) => answers[at] === undefined),
        isAboutData,
      ).map(asWarning),
    ],
  };
}

function mayAnswer({ status, description }: Node): boolean {
  return status.state !== 'down' && Boolean(description?.peerAddr);
}

function questionsOf(view: StoreView, { stack, services }: SpecsRequest): SurveyRequest {
  return {
    Containers: newWritersOf(view, stack, services).length > 0,
    Volumes: storageChangesOf(view, stack, services).map(({ name }) => name),
    Paths: [...new Set(services.filter(mayBeTied).flatMap((spec) => undecidedPathsOf(view, spec)))],
    Ports: services.some((spec) => newPortsOf(view, spec).length > 0),
  };
}

function silenceWarnings(silent: readonly Node[], isAboutData: boolean): string[] {
  if (silent.length === 0) return [];
  const names = silent.slice(0, NAMES_MAX).map(nameOf).join(', ');
  const more = silent.length > NAMES_MAX ? ` and ${silent.length - NAMES_MAX} more` : '';
  const unknown = isAboutData
    ? 'the data is there, or a container writes to it'
    : 'a program there uses the new ports';
  return [`no response from ${names}${more}: it is unknown whether ${unknown}`];
}

function surveyOf(
  { id }: Node,
  { Containers, Volumes, Paths, Ports = [], UdpPorts = [] }: SurveyReply,
): NodeSurvey {
  return {
    nodeId: id,
    containers: Containers.map((each) => ({
      // The name becomes part of a command that operators paste.
      name: each.Name.replace(/[^\w.-]/g, ''),
      labels: { ...each.Labels },
      volumes: [...each.Volumes],
      paths: each.Paths.map(normalPath),
    })),
    volumes: new Map(
      Volumes.map(({ Name, Driver, Options }) => [Name, { driver: Driver, options: { ...Options } }]),
    ),
    paths: new Map(Paths.map(({ Path, Content }) => [Path, Content])),
    ports: [...Ports],
    udpPorts: [...UdpPorts],
  };
}
