/* The changes between two versions of a project. Each returns undefined if the project has nothing that it applies to. */
import { withMount } from './mounts.ts';
import { isWithin, type Project, type Service, type Step, serversOf, sharesNetwork } from './project.ts';
import { chooseService, type Draft } from './services.ts';

interface ChangeContext extends Draft {
  readonly project: Project;
  /** No earlier change has this number, and no service either. */
  readonly number: number;
}

type Change = (context: ChangeContext) => Step | undefined;

const CHANGES: readonly (readonly [weight: number, Change])[] = [
  [2, ({ project }) => ({ ...project, title: 'nothing changes' })],
  [4, changeVariable],
  [2, changeVariableFiles],
  [2, changeImage],
  [2, scale],
  [5, editFile],
  [2, addFile],
  [2, removeFile],
  [2, addMount],
  [1, removeMount],
  [3, addService],
  [1, removeService],
  [6, crash],
];

export function chooseChange(context: ChangeContext): Step {
  const alternatives = CHANGES.map(([weight, change]) => [weight, () => change(context)] as const);
  return context.choices.weighted(...alternatives) ?? chooseChange(context);
}

function changeService(
  { choices, project }: ChangeContext,
  candidates: readonly Service[],
  what: string,
  change: (service: Service) => Partial<Service>,
): Step | undefined {
  if (candidates.length === 0) return undefined;
  const chosen = choices.oneOf(candidates);
  const services = project.services.map((each) => (each === chosen ? { ...each, ...change(each) } : each));
  return { ...project, services, title: `${chosen.name} ${what}` };
}

function changeVariable(context: ChangeContext): Step | undefined {
  return changeService(context, context.project.services, 'gets another variable', ({ variables }) => ({
    variables: { ...variables, V_VERSION: String(context.number) },
  }));
}

function changeImage(context: ChangeContext): Step | undefined {
  return changeService(context, context.project.services, 'gets another image', ({ tag }) => ({
    tag: 3 - tag,
  }));
}

function scale(context: ChangeContext): Step | undefined {
  const { project, choices } = context;
  const scalable = serversOf(project).filter(
    (server) =>
      !(server.publishedOn ?? server.containerName ?? server.failsFirst) && !sharesNetwork(project, server),
  );
  return changeService(context, scalable, 'is scaled', ({ replicas }) => ({
    replicas: choices.oneOf([1, 2, 3].filter((count) => count !== replicas)),
  }));
}

function addMount(context: ChangeContext): Step | undefined {
  const { project, choices, sources } = context;
  return changeService(context, project.services, 'may get another mount', ({ mounts }) => ({
    mounts: withMount(choices, sources, mounts),
  }));
}

function removeMount(context: ChangeContext): Step | undefined {
  const mounting = context.project.services.filter(({ mounts }) => mounts.length > 0);
  return changeService(context, mounting, 'loses a mount', ({ mounts }) => ({ mounts: mounts.slice(0, -1) }));
}

export function variableFiles(version: number): Record<string, string> {
  return {
    '.env': `FROM_DOTENV="dotenv ${version}"\n`,
    'service.env': `# A comment\nV_FILE=file ${version}\nV_ONLY_FILE='$literal'\n`,
  };
}

function changeVariableFiles({ project, number }: ChangeContext): Step | undefined {
  if (!project.services.some(({ hasEnvFile, variables }) => hasEnvFile || 'V_DOTENV' in variables))
    return undefined;
  const files = { ...project.files, ...variableFiles(number) };
  return { ...project, files, title: 'the files with variables change' };
}

function mountedFiles({ services, files }: Project): string[] {
  const mounts = services.flatMap((service) => service.mounts).filter(({ kind }) => kind === 'project');
  return Object.keys(files).filter((path) => mounts.some(({ source }) => isWithin(path, source)));
}

function editFile({ project, choices, number }: ChangeContext): Step | undefined {
  const [path] = choices.shuffled(mountedFiles(project).filter((each) => !each.endsWith('/')));
  if (path === undefined) return undefined;
  return { ...project, files: { ...project.files, [path]: `version ${number}\n` }, title: `${path} changes` };
}

function addFile({ project, choices, number }: ChangeContext): Step | undefined {
  const [sibling] = choices.shuffled(mountedFiles(project).filter((each) => each.includes('/')));
  if (sibling === undefined) return undefined;
  const path = sibling.replace(/[^/]*$/, `added-${number}.txt`);
  return { ...project, files: { ...project.files, [path]: 'added\n' }, title: `${path} is added` };
}

function removeFile({ project, choices }: ChangeContext): Step | undefined {
  const [path] = choices.shuffled(mountedFiles(project).filter((each) => /\/./.test(each)));
  if (path === undefined) return undefined;
  const files = Object.fromEntries(Object.entries(project.files).filter(([each]) => each !== path));
  return { ...project, files, title: `${path} is removed` };
}

function addService(context: ChangeContext): Step {
  const { project, number } = context;
  const added = chooseService(context, project.services, number);
  return { ...project, services: [...project.services, added], title: `${added.name} is added` };
}

function removeService({ project, choices }: ChangeContext): Step | undefined {
  const isNeeded = (name: string): boolean =>
    project.services.some(({ needs, networkOf }) => name in needs || networkOf === name);
  const [removed] = choices.shuffled(project.services.filter(({ name }) => !isNeeded(name)));
  if (removed === undefined || serversOf(project).every((server) => server === removed)) return undefined;
  const services = project.services.filter((service) => service !== removed);
  return { ...project, services, title: `${removed.name} is removed` };
}

/** Only services with `restart` crash: without it, Compose leaves a server down, and Shoal starts it again. */
function crash({ project, choices }: ChangeContext): Step | undefined {
  const isJoined = (name: string): boolean => project.services.some(({ networkOf }) => networkOf === name);
  const restarting = serversOf(project).filter(({ restart, name }) => restart && !isJoined(name));
  const databases = restarting.filter(({ database }) => database);
  const [{ name } = {}] = choices.shuffled([...restarting, ...databases, ...databases]);
  if (name === undefined) return undefined;
  const signal = choices.oneOf(['SIGUSR1', 'SIGKILL'] as const);
  return { ...project, crashed: { name, signal }, title: `${name} crashes` };
}
