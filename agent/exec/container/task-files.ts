import { invalid, refused } from '#proto/base/errors.ts';
import { executeTemplate, type TemplateFunctions } from '#proto/go-template/execute.ts';
import type { AssignedSecretOrConfig } from '#proto/types/assignments.ts';
import { effectiveOriginOf } from '#proto/types/file-origins.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import { secretVariableEntry } from '#proto/types/secret-variables.ts';
import type { ContainerSpec, SecretOrConfigReference } from '#proto/types/specs.ts';
import { templateData } from '#proto/types/task-template.ts';
import type { MemoryFile } from '../../core/engine.ts';
import { type TaskContext, TemporaryError } from '../executor.ts';
import { templateFactsOf } from './spec.ts';

/** Folder of secrets whose target is a relative path. Configs are relative to the root. */
const SECRETS_FOLDER = '/run/secrets';

/** Turns the secrets and configs of this node's tasks into the files and variables of their containers. */
export class TaskFiles {
  #secretsAndConfigs: ReadonlyMap<SecretOrConfigId, AssignedSecretOrConfig> = new Map();

  provide(secretsAndConfigs: ReadonlyMap<SecretOrConfigId, AssignedSecretOrConfig>): void {
    this.#secretsAndConfigs = secretsAndConfigs;
  }

  /**
   * Returns the files of a task's container. Throws a TemporaryError while a secret or config has not arrived: after a
   * restart the node has none until a manager sends them.
   */
  of(context: TaskContext): MemoryFile[] {
    const { secrets = [], configs = [] } = context.revision.task.container;
    return [
      ...secrets.flatMap((reference) => this.#fileOf(reference, context, SECRETS_FOLDER)),
      ...configs.flatMap((reference) => this.#fileOf(reference, context, '')),
    ];
  }

  /** Returns the secrets that are variables, as `NAME=value`. Throws as `of` does, and if a variable cannot hold a value. */
  variablesOf(context: TaskContext): string[] {
    return (context.revision.task.container.secrets ?? []).flatMap((reference) => {
      const { name: secret, environment } = reference;
      if (environment === undefined) return [];
      return [secretVariableEntry({ secret, variable: environment.name }, this.#dataOf(reference, context))];
    });
  }

  #fileOf(reference: SecretOrConfigReference, context: TaskContext, folder: string): MemoryFile[] {
    const { target, name } = reference;
    if (target === undefined) return [];
    return [
      {
        destination: target.name.startsWith('/') ? target.name : `${folder}/${target.name}`,
        data: this.#dataOf(reference, context),
        uid: ownerOf(target.uid, name),
        gid: ownerOf(target.gid, name),
        mode: target.mode,
        ...accessOfOrigin(reference, folder === SECRETS_FOLDER),
      },
    ];
  }

  #dataOf(reference: SecretOrConfigReference, context: TaskContext): Uint8Array {
    const { data, template } = this.#get(reference);
    if (!template) return data;
    const functions = this.#functions(context.revision.task.container);
    const text = decodeUtf8(data, reference);
    try {
      return Buffer.from(executeTemplate(text, templateData(templateFactsOf(context)), functions));
    } catch (error) {
      if (error instanceof TemporaryError) throw error;
      // The cause quotes the template, which may hold secret values, and task errors are visible to all users.
      throw invalid(`${reference.name} is not a valid template for this task`);
    }
  }

  #get({ id, name }: SecretOrConfigReference): AssignedSecretOrConfig {
    const object = this.#secretsAndConfigs.get(id);
    if (object === undefined)
      throw new TemporaryError(`${name} has not arrived at this node yet: a manager must be reachable`);
    // Managers refuse empty secrets, so an empty one comes from restoring a backup that left secrets out.
    if (object.data.length === 0)
      throw refused(
        `secret ${name} is empty, because the cluster was restored from a backup without secrets: run shoal secret rotate ${name} FILE`,
      );
    return object;
  }

  /** Returns Docker Swarm's template functions for secrets and configs. `secret` and `config` take a target file name. */
  #functions({ env = [], secrets = [], configs = [] }: ContainerSpec): TemplateFunctions {
    const contentOf =
      (kind: string, references: readonly SecretOrConfigReference[]) => (wanted?: unknown) => {
        const found = references.find(({ target }) => target?.name === wanted);
        if (found !== undefined) return decodeUtf8(this.#get(found).data, found);
        throw invalid(`${kind} target ${String(wanted)} not found`);
      };
    return {
      env: (name = '') => env.find((entry) => entry.startsWith(`${name}=`))?.slice(`${name}=`.length) ?? '',
      secret: contentOf('secret', secrets),
      config: contentOf('config', configs),
    };
  }
}

/** A secret is never writable, because its copy would be on the disk. */
function accessOfOrigin(reference: SecretOrConfigReference, isSecret: boolean): Partial<MemoryFile> {
  const origin = effectiveOriginOf(reference);
  if (origin === undefined) return {};
  const { uid, gid, mode, writable = false } = origin;
  return { uid, gid, mode: mode & 0o777, isWritable: writable && !isSecret, servesUser: true };
}

function decodeUtf8(data: Uint8Array, { name }: SecretOrConfigReference): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data);
  } catch {
    throw invalid(`${name} is used as a template, but its data is not UTF-8 text`);
  }
}

/** The largest id of a user or group. */
const ID_MAX = 2 ** 32 - 2;

function ownerOf(id: string, name: string): number {
  if (id === '') return 0;
  if (/^\d{1,10}$/.test(id) && Number(id) <= ID_MAX) return Number(id);
  throw invalid(`${name}: owner ${JSON.stringify(id)} must be a numeric id`);
}
