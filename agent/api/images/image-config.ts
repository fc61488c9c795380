import { ZERO_TIME } from '../../core/containers/record.ts';
import type { ImageConfig } from '../../core/image/oci.ts';
import type { RunConfig } from '../../core/image/run-config.ts';

/*
 * The image configuration in GET /images/{name}/json, whose fields depend on the API version (moby's
 * api/docs/CHANGELOG.md).
 */

/** Up to API 1.43 `Created` is always present, even if the image has no creation time. */
const CREATED_MINOR_MAX = 43;
/** Up to API 1.44 the response has the fields `Container` and `ContainerConfig`. */
const CONTAINER_MINOR_MAX = 44;
/** Up to API 1.49 `Config` has all fields of a container configuration. */
const CONTAINER_FIELDS_MINOR_MAX = 49;

/** The defaults of a container's configuration. Older API versions show them for images, too. */
export const CONTAINER_FIELDS = {
  Hostname: '',
  Domainname: '',
  AttachStdin: false,
  AttachStdout: false,
  AttachStderr: false,
  Tty: false,
  OpenStdin: false,
  StdinOnce: false,
  Image: '',
};

/**
 * Returns the command of the last build step from the image history; undefined if the image was not built by steps. `|1
 * a=b /bin/sh -c …` is a step with one build argument.
 */
function instructionCommand(history: ImageConfig['history']): string[] | undefined {
  const instruction = /^(?:(\|\d+ .*?) )?\/bin\/sh -c (.*)$/s.exec(history?.at(-1)?.created_by ?? '');
  return instruction
    ? [...(instruction[1]?.split(' ') ?? []), '/bin/sh', '-c', instruction[2] ?? '']
    : undefined;
}

/** Returns the fields `Created` and `Config`, and for older API versions `Container` and `ContainerConfig`. */
export function configFields(image: Omit<Partial<ImageConfig>, 'rootfs'>, minor: number): object {
  const created = image.created ?? (minor <= CREATED_MINOR_MAX ? ZERO_TIME : undefined);
  return {
    ...(created !== undefined && { Created: created }),
    // docker-compose 1.x reads the image's volumes from ContainerConfig and cannot recreate a container without this
    // field.
    ...(minor <= CONTAINER_MINOR_MAX && {
      Container: image.container ?? '',
      ContainerConfig: containerConfig(image, minor),
    }),
    Config: runConfigFields(image.config ?? {}, minor),
  };
}

/** Returns `ContainerConfig`: the configuration of the committed container, or of the image's last build instruction. */
function containerConfig(image: Parameters<typeof configFields>[0], minor: number): object {
  const { container_config: committed, config, history } = image;
  if (committed) return { ...runConfigFields(committed, minor), ...committed };
  const command = instructionCommand(history);
  return { ...runConfigFields(config ?? {}, minor), ...(command && { Cmd: command }) };
}

function runConfigFields(run: RunConfig, minor: number): object {
  const ofContainer = minor <= CONTAINER_FIELDS_MINOR_MAX;
  return {
    ...(ofContainer && CONTAINER_FIELDS),
    User: run.User ?? '',
    ...(run.ExposedPorts && { ExposedPorts: run.ExposedPorts }),
    Env: run.Env ?? null,
    Cmd: run.Cmd ?? null,
    ...(run.Healthcheck && { Healthcheck: run.Healthcheck }),
    ...(run.ArgsEscaped && { ArgsEscaped: true }),
    Volumes: run.Volumes ?? null,
    WorkingDir: run.WorkingDir ?? '',
    Entrypoint: run.Entrypoint ?? null,
    OnBuild: run.OnBuild ?? null,
    Labels: run.Labels ?? null,
    ...(run.StopSignal && { StopSignal: run.StopSignal }),
    ...(ofContainer && run.StopTimeout !== undefined && { StopTimeout: run.StopTimeout }),
    ...(run.Shell && { Shell: run.Shell }),
  };
}
