import { BASE_IMAGES, PORTS, REPOSITORY_FILES } from '../fixtures.ts';
import { contextFiles, pathsOf } from './contexts.ts';
import { type Draft, ifBuildkit, type Paths } from './draft.ts';

/** Something that `FROM`, `COPY --from` and mounts can name. */
export interface Source {
  readonly name: string;
  readonly paths: Paths;
  readonly hasShell: boolean;
  readonly isRoot: boolean;
}

export const REPOSITORY_URL = `http://127.0.0.1:${PORTS.git}/repo.git`;

/** Returns one of the base images. */
export function imageSource({ choose }: Draft): Source {
  const name = choose.oneOf([
    'busybox',
    'busybox',
    'busybox',
    'linked',
    'linked',
    'linked',
    'triggers',
  ] as const);
  const { files, folders } = pathsOf(BASE_IMAGES[name].files);
  // Copies of the programs would only make builds slow and summaries long.
  const isSmall = (path: string): boolean => !/(^|\/)bin\b|^usr$/.test(path);
  const paths = { files: files.filter(isSmall), folders: folders.filter(isSmall) };
  return { name, paths, hasShell: true, isRoot: name !== 'triggers' };
}

/** Adds a named context to the build: a folder, an image or a Git repository. */
export function namedContext(draft: Draft): Source {
  const { choose } = draft;
  const name = choose.word('extra example.org/extra extra:v') + draft.nextNumber();
  if (choose.chance(0.3)) {
    const image = imageSource(draft);
    draft.contexts[name] = `docker-image://${image.name}`;
    return { ...image, name };
  }
  const isGit = choose.chance(0.1);
  const files = isGit ? REPOSITORY_FILES : contextFiles(choose, 1);
  const ignored = choose.chance(0.15) ? { '.dockerignore': '*/*/*\n.*\n' } : {};
  draft.contexts[name] = isGit ? REPOSITORY_URL : { ...files, ...ignored };
  return { name, paths: pathsOf(files), hasShell: false, isRoot: true };
}

/** Returns a source other than the build's context, preferably the previous stage. */
export function otherSource(draft: Draft): Source {
  const { choose, stages } = draft;
  return choose.weighted(
    [stages.length > 0 ? 8 : 0, () => stageSource(draft)],
    [1, () => imageSource(draft)],
    [ifBuildkit(draft, 1.5), () => namedContext(draft)],
  );
}

function stageSource({ choose, stages }: Draft): Source {
  const stage = choose.oneOf(choose.chance(0.7) ? stages.slice(-1) : stages);
  return choose.chance(0.1) ? { ...stage, name: stage.name.toUpperCase() } : stage;
}
