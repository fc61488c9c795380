import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { maybeParseJson } from '#proto/base/json.ts';
import { DEFAULT_DOMAIN, familiarName, familiarRepository, type Reference } from '#proto/image/reference.ts';
import { FAULT_WORDS, TaskFaultError } from '#proto/types/states.ts';
import type { RegistryAuth } from '../engine.ts';
import type { RegistryFailure } from '../image/cluster/tag-choice.ts';
import type { HttpRequest, HttpResponse } from './http.ts';

interface RegistryErrorDetails {
  readonly registryCode: string;
  readonly status: number;
  readonly origin: string;
}

/** An error response of a registry (distribution-spec, "Error Codes"). */
export class RegistryError extends ShoalError {
  /** Error code of the registry, such as `MANIFEST_UNKNOWN` or `DENIED`. */
  readonly registryCode: string;
  readonly status: number;
  /** Origin of the server that responded: `https://HOST`. */
  readonly origin: string;

  constructor(code: ShoalError['code'], message: string, from: RegistryErrorDetails) {
    super(code, message);
    this.name = 'RegistryError';
    this.registryCode = from.registryCode;
    this.status = from.status;
    this.origin = from.origin;
  }
}

const CODE_BY_STATUS: Readonly<Record<number, ShoalError['code']>> = {
  400: 'INVALID_ARGUMENT',
  401: 'UNAUTHENTICATED',
  403: 'FORBIDDEN',
  404: 'NOT_FOUND',
  405: 'NOT_IMPLEMENTED',
  416: 'FAILED_PRECONDITION',
  429: 'RESOURCE_EXHAUSTED',
};

const REGISTRY_CODE_BY_STATUS: Readonly<Record<number, string>> = {
  401: 'UNAUTHORIZED',
  403: 'DENIED',
  404: 'NOT_FOUND',
  429: 'TOOMANYREQUESTS',
};

/** Messages for responses without an error text, such as responses to HEAD requests. */
const WORDS_BY_STATUS: Readonly<Record<number, string>> = {
  401: 'unauthorized: authentication required',
  403: 'denied: requested access to the resource is denied',
};

/** Creates the error for a failed response and reads its body. */
export async function registryError(request: HttpRequest, response: HttpResponse): Promise<RegistryError> {
  const body = await response.bytes().catch(() => Buffer.alloc(0));
  const code = CODE_BY_STATUS[response.status] ?? (response.status >= 500 ? 'UNAVAILABLE' : 'INTERNAL');
  const serverMessage = firstError(body);
  const registryCode = serverMessage?.code ?? REGISTRY_CODE_BY_STATUS[response.status] ?? 'UNKNOWN';
  const words = registryCode.toLowerCase().replaceAll('_', ' ');
  const message = serverMessage
    ? `${words}: ${serverMessage.message}`
    : (WORDS_BY_STATUS[response.status] ??
      `${request.method} "${request.url.href}": unexpected status from registry: ${response.status}`);
  const { origin } = request.url;
  return new RegistryError(code, message, { registryCode, status: response.status, origin });
}

/** Parses a JSON object from a registry or its authorization server. UNAVAILABLE if the response is anything else. */
export function parseJsonAnswer(bytes: Buffer): Readonly<Record<string, unknown>> {
  const parsed = maybeParseJson(bytes.toString('utf8'));
  if (typeof parsed === 'object' && parsed !== null) return parsed as Record<string, unknown>;
  throw new ShoalError('UNAVAILABLE', 'expected a JSON object from the registry, got something else');
}

function firstError(body: Buffer): { code: string; message: string } | undefined {
  try {
    const parsed = JSON.parse(body.toString('utf8')) as {
      errors?: { code?: unknown; message?: unknown }[];
      details?: unknown;
    };
    const [error] = parsed.errors ?? [];
    if (typeof error?.code !== 'string') return undefined;
    return {
      code: error.code,
      message: typeof error.message === 'string' ? error.message : error.code.toLowerCase(),
    };
  } catch {
    return undefined;
  }
}

/** Converts the error of a pull to Docker's message for it. */
export function pullError(error: unknown, reference: Reference): unknown {
  if (!(error instanceof RegistryError)) return error;
  const repository = familiarRepository(reference);
  switch (error.registryCode) {
    case 'DENIED':
    case 'UNAUTHORIZED':
      return new ShoalError(
        'NOT_FOUND',
        `pull access denied for ${repository}, repository does not exist or may require 'docker login': ${deniedWords(error)}`,
        { cause: error },
      );
    case 'MANIFEST_UNKNOWN':
      return new ShoalError(
        'NOT_FOUND',
        `manifest for ${familiarName(reference)} not found: ${error.message}`,
        {
          cause: error,
        },
      );
    case 'NOT_FOUND':
      return new ShoalError(
        'NOT_FOUND',
        `manifest for ${familiarName(reference)} not found: manifest unknown: manifest unknown`,
        { cause: error },
      );
    case 'NAME_UNKNOWN':
      return new ShoalError('NOT_FOUND', `repository ${repository} not found: ${error.message}`, {
        cause: error,
      });
    default:
      return error;
  }
}

/**
 * Classifies the error of resolving a reference. "Access denied" can mean that the repository does not exist: many
 * registries answer so to anonymous callers, and the default registry to all callers.
 */
export function classifyRegistryError(
  error: unknown,
  { domain }: Reference,
  auth: RegistryAuth | undefined,
): RegistryFailure {
  const answer = answerIn(error);
  if (answer === undefined) return codeOf(error) === 'UNAVAILABLE' ? 'unreachable' : 'refused';
  const isDenied = (answer.status === 401 || answer.status === 403) && codeOf(error) === 'NOT_FOUND';
  const isAbsent =
    answer.status === 404 || (isDenied && (domain === DEFAULT_DOMAIN || !hasCredentials(auth)));
  return isAbsent ? 'absent' : 'refused';
}

/** Adds the cause to the error of a task's pull if the registry has answered the login with 401 or 403. */
export function namingRefusedLogin(error: unknown, auth: RegistryAuth | undefined): unknown {
  const status = answerIn(error)?.status;
  if (!hasCredentials(auth) || (status !== 401 && status !== 403)) return error;
  const message = `${messageOf(error)}${FAULT_WORDS['login-refused']}, which may have expired`;
  return new TaskFaultError(codeOf(error), message, { cause: error, fault: 'login-refused' });
}

function answerIn(error: unknown): RegistryError | undefined {
  return [error, (error as Error | undefined)?.cause].find((each) => each instanceof RegistryError);
}

function hasCredentials(auth: RegistryAuth | undefined): boolean {
  return Boolean(auth?.username || auth?.identitytoken || auth?.registrytoken);
}

function deniedWords(error: RegistryError): string {
  return error.message.startsWith('denied: ') || error.message.startsWith('unauthorized: ')
    ? error.message
    : 'denied: requested access to the resource is denied';
}
