import type { DockerAnswer } from '../docker-cli.ts';

/** How a client reports a failed build. */
export interface BuildFailure {
  readonly code: number | null;
  /** The error, without the random name of the source. */
  readonly message: string;
  /** Lines of the Dockerfile that the client marks as the cause. */
  readonly lines: readonly number[];
}

const MARKED_LINE = /^ *(\d+) \| >>> /gm;

/** Reads the failure from the output of `docker buildx build --progress=plain`. */
export function failureIn({ code, err }: DockerAnswer): BuildFailure {
  // The client gets the error from two calls at once, and begins with its own words for the one that ends first.
  const message = /^ERROR: (?:failed to solve: |failed to run Build function: )*(.*)$/m.exec(
    err.slice(err.lastIndexOf('\nERROR: ') + 1),
  )?.[1];
  return {
    code,
    message: (message ?? err.trim()).replace(/ of ref \S+: /, ' of ref REF: '),
    lines: [...err.matchAll(MARKED_LINE)].map(([, line]) => Number(line)),
  };
}
