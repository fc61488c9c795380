import type { ReleasedService } from '#proto/api/releases.ts';
import type { StackBaseline, StackPlanView, StackProblem } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import type { Preview } from '#proto/types/previews.ts';
import type { Upload } from '../compose/folders/places.ts';
import type { LoadedStack } from '../compose/load.ts';
import type { LoadOpts } from '../compose/project-files.ts';
import type { EngineClient } from '../engine-client.ts';
import { counted } from '../terminal.ts';
import type { PullOpts } from './build/pulls.ts';
import type { NoticePrinter } from './notice-printer.ts';
import type { ProjectOpts } from './project-options.ts';
import { EXIT, type Outcome, type WatchModules } from './watch.ts';

/* What the steps of one `shoal deploy` share. */

export interface DeployOpts extends PullOpts, ProjectOpts {
  /** No option: the search for Compose, if it has begun. */
  readonly compose?: LoadOpts['compose'];
  readonly profile?: readonly string[];
  readonly only?: readonly string[];
  /** False with `--no-deps`. */
  readonly deps?: boolean;
  readonly keepOrphans: boolean;
  readonly strict?: boolean;
  readonly verbose?: boolean;
  readonly json: boolean;
  readonly yes?: boolean;
  readonly accept?: readonly string[];
  readonly dryRun?: boolean;
  readonly detach?: boolean;
  readonly replace?: boolean;
  readonly message?: string;
  readonly buildOn?: string;
  /** `[CONTEXT/]STACK`. */
  readonly imagesFrom?: string;
  readonly exitCode?: boolean;
  /** Nanoseconds. */
  readonly observe?: number;
  readonly ignoreRequests?: boolean;
  readonly backup?: boolean;
  /** Nanoseconds; 0 for never. */
  readonly expires?: number;
}

export interface Run extends WatchModules {
  readonly opts: DeployOpts;
  readonly loaded: LoadedStack;
  readonly client: EngineClient;
  readonly preview: Preview | undefined;
  readonly baseline: StackBaseline | undefined;
  /** The folders that the cluster lacks. */
  readonly unsent: readonly Upload[];
  /** The daemon's address or Docker context. */
  readonly address: string;
  readonly notices: NoticePrinter;
  readonly promotion?: Promotion;
}

/** The source of `--images-from`, and what the services get from it. */
export interface Promotion {
  /** As the user has written it. */
  readonly shown: string;
  readonly stack: string;
  readonly client: EngineClient;
  readonly images: readonly PromotedImage[];
  /** Those of services that `--only` leaves out do not count. */
  readonly problems: readonly StackProblem[];
  /** Why the cluster cannot pull an image, by its name. */
  readonly unpulled: ReadonlyMap<string, string>;
}

export interface PromotedImage {
  /** The full name. */
  readonly service: string;
  /** Where the service mounts the image; undefined if it runs it. */
  readonly target: string | undefined;
  readonly image: string;
  readonly from?: ReleasedService;
  /** It is built, and is not pulled, so it gets no login. */
  readonly isLocal: boolean;
  /** `of` is the name under which the cluster cannot pull it. */
  readonly copy?: { readonly tag: string; readonly digest: string; readonly of?: string };
}

export interface RunOutcome extends Outcome {
  readonly plan?: StackPlanView;
  readonly problems?: readonly StackProblem[];
  /** The services that a dry run has not built. */
  readonly unbuilt?: readonly string[];
}

export function refuse({ errors, stack }: Run, problems: readonly StackProblem[]): RunOutcome {
  const lines = [...new Set(problems.map(formatProblem))];
  errors.print(
    [`${stack.name} cannot be deployed: ${counted(lines.length, 'problem')}. Nothing was changed.`],
    'bold',
  );
  errors.print(lines.map((line) => `  ${line.replaceAll('\n', '\n    ')}`));
  return { exitCode: EXIT.notDeployed, problems };
}
