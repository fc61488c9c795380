import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Node } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import {
  HOST_PATHS_MAX,
  type HostPathContent,
  hostFoldersOf,
  normalPath,
} from '#proto/types/volumes/host-folders.ts';
import { storageChangesOf } from '../../control/deployments/places/storage.ts';
import {
  type NodeSurvey,
  type PlainContainer,
  type Storage,
  undecidedPathsOf,
} from '../../control/deployments/places/survey.ts';
import { mayBeTied } from '../../control/deployments/places/ties.ts';
import { newDataOf } from '../../control/deployments/places/writers.ts';
import type { StackRequest } from '../../control/deployments/request.ts';
import { countedUsage } from '../../leader/usage-counters.ts';
import { callNode, type NodeCallModules, nameOf, wholeBody } from '../../relay/node-call.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';

/** A node that is off, and not yet found down, delays a plan by this time. */
const ANSWER_MS_MAX = 10_000;
const NAMES_MAX = 5;
const TASK_LABEL = 'com.docker.swarm.task.id';

interface Questions {
  readonly containers: boolean;
  readonly volumes: readonly string[];
  readonly paths: readonly string[];
}

export interface SurveyOpts {
  readonly isConfined: boolean;
  readonly signal: AbortSignal;
  /** Throws if the caller may not mount what the request names. Nodes are asked with the manager's rights. */
  readonly authorise: () => void;
}

/** Returns the request with what the nodes know of its data. Asks no node if the stack has mounted all of it before. */
export async function withSurvey(
  view: StoreView,
  request: StackRequest,
  { isConfined, signal, authorise }: SurveyOpts,
  modules: NodeCallModules,
): Promise<StackRequest> {
  const questions = questionsOf(view, request);
  const isAsked = questions.containers || questions.volumes.length + questions.paths.length > 0;
  if (isAsked && isConfined) authorise();
  const asked = isAsked ? [...wholeOf(view).nodes.all()].filter(mayAnswer) : [];
  const answers = await Promise.all(asked.map((node) => ask(node, questions, signal, modules)));
  signal.throwIfAborted();
  const hasFolders = request.services.some((spec) => hostFoldersOf(spec).length > 0);
  const nodes = answers.filter((answer) => answer !== undefined);
  return {
    ...request,
    survey: { nodes, isConfined, ...(hasFolders && { usage: await countedUsage(view) }) },
    warnings: [
      ...request.warnings,
      ...silenceWarnings(asked.filter((_node, at) => answers[at] === undefined)),
    ],
  };
}

function mayAnswer({ status, description }: Node): boolean {
  return status.state !== 'down' && Boolean(description?.peerAddr);
}

function questionsOf(view: StoreView, { stack, services }: StackRequest): Questions {
  return {
    containers: newDataOf(view, stack, services).length > 0,
    volumes: storageChangesOf(view, stack, services).map(({ name }) => name),
    paths: [...new Set(services.filter(mayBeTied).flatMap((spec) => undecidedPathsOf(view, spec)))],
  };
}

function silenceWarnings(silent: readonly Node[]): string[] {
  if (silent.length === 0) return [];
  const names = silent.slice(0, NAMES_MAX).map(nameOf).join(', ');
  const more = silent.length > NAMES_MAX ? ` and ${silent.length - NAMES_MAX} more` : '';
  return [
    `no answer from ${names}${more}: the plan does not know whether the stack's data is there, or a container writes to it`,
  ];
}

/** Returns undefined if the node has no such object, or no such route. */
type Get = <Reply>(target: string) => Promise<Reply | undefined>;

/** Returns undefined if the node does not answer. */
async function ask(
  node: Node,
  questions: Questions,
  outer: AbortSignal,
  modules: NodeCallModules,
): Promise<NodeSurvey | undefined> {
  const late = new AbortController();
  const cancel = modules.clock.timer(ANSWER_MS_MAX, () => late.abort());
  const signal = AbortSignal.any([outer, late.signal]);
  const get: Get = async (target) => {
    const { head } = await callNode(node, { caller: ADMINISTRATOR, method: 'GET', target, signal }, modules);
    const text = (await wholeBody(node, head)).toString();
    if (head.statusCode !== 200 && head.statusCode !== 404) throw new Error(text);
    return head.statusCode === 200 ? JSON.parse(text) : undefined;
  };
  try {
    const [containers, volumes, paths] = await Promise.all([
      questions.containers ? plainContainers(get) : [],
      storages(get, questions.volumes),
      contents(get, questions.paths),
    ]);
    return { nodeId: node.id, containers, volumes, paths };
  } catch {
    return undefined;
  } finally {
    cancel();
    late.abort();
  }
}

interface ContainerJson {
  readonly Names: readonly string[];
  readonly Labels: LabelMap | null;
  readonly Mounts: readonly { Type: string; Name?: string; Source: string; RW: boolean }[] | null;
}

async function plainContainers(get: Get): Promise<PlainContainer[]> {
  const all = (await get<ContainerJson[]>('/containers/json')) ?? [];
  return all
    .filter(({ Labels }) => Labels?.[TASK_LABEL] === undefined)
    .map(({ Names, Labels, Mounts }) => {
      const written = (Mounts ?? []).filter(({ RW }) => RW);
      return {
        // The name becomes part of a command that operators paste.
        name: (Names[0] ?? '').replace(/[^\w.-]/g, ''),
        labels: Labels ?? {},
        volumes: written.flatMap(({ Name }) => Name || []),
        paths: written.flatMap(({ Type, Source }) => (Type === 'bind' ? normalPath(Source) : [])),
      };
    });
}

async function storages(get: Get, names: readonly string[]): Promise<Map<string, Storage>> {
  const found = new Map<string, Storage>();
  for (const name of names) {
    const volume = await get<{ Driver: string; Options: LabelMap | null }>(
      `/volumes/${encodeURIComponent(name)}`,
    );
    if (volume !== undefined) found.set(name, { driver: volume.Driver, options: volume.Options ?? {} });
  }
  return found;
}

async function contents(get: Get, paths: readonly string[]): Promise<Map<string, HostPathContent>> {
  const found: [string, HostPathContent][] = [];
  for (let at = 0; at < paths.length; at += HOST_PATHS_MAX) {
    const query = new URLSearchParams(
      paths.slice(at, at + HOST_PATHS_MAX).map((path): [string, string] => ['path', path]),
    );
    found.push(
      ...Object.entries((await get<Record<string, HostPathContent>>(`/shoal/host-paths?${query}`)) ?? {}),
    );
  }
  return new Map(found);
}
